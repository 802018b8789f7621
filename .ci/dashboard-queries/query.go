package main

// Evaluates a query in the same order as the backend parser of the Infinity plugin.

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/tidwall/gjson"
	jsonata "github.com/xiatechs/jsonata-go"
)

type query struct {
	RefID                        string
	Datasource                   datasource
	Type, Source, Parser, Format string
	URL                          string
	URLOptions                   struct{ Method string } `json:"url_options"`
	RootSelector                 string                  `json:"root_selector"`
	Columns                      []column
}

type column struct{ Selector, Text, Type string }

// parseQuery refuses every option that this program does not evaluate.
func parseQuery(target json.RawMessage) (parsed query, err error) {
	decoder := json.NewDecoder(bytes.NewReader(target))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&parsed); err != nil {
		return parsed, err
	}
	// Other parsers run in the browser, so they do not work in shared dashboards.
	const expected = "marea json url backend table GET"
	found := fmt.Sprintf("%s %s %s %s %s %s",
		parsed.Datasource.UID, parsed.Type, parsed.Source, parsed.Parser, parsed.Format, parsed.URLOptions.Method)
	if found != expected {
		return parsed, fmt.Errorf("data source, type, source, parser, format and method are %q; expected %q", found, expected)
	}
	if len(parsed.Columns) == 0 {
		return parsed, errors.New("the query has no columns")
	}
	return parsed, nil
}

// evaluateQuery returns the cells of each row. An array has one row per element, and an object is one row.
func evaluateQuery(response []byte, rootSelector string, columns []column) (rows [][]any, err error) {
	root, err := selectRoot(response, rootSelector)
	if err != nil {
		return nil, fmt.Errorf("root selector %q: %w", rootSelector, err)
	}
	if !root.IsArray() && !root.IsObject() {
		return nil, fmt.Errorf("root selector %q returns %q; expected an array or an object", rootSelector, root.Raw)
	}
	for _, element := range root.Array() {
		var cells []any
		for _, one := range columns {
			// Columns are always GJSON, never JSONata.
			cell := element.Get(one.Selector)
			switch {
			case one.Type == "number" && cell.Type == gjson.Number:
				cells = append(cells, cell.Float())
			case one.Type == "string" && cell.Type != gjson.Null && cell.Type != gjson.JSON:
				cells = append(cells, cell.String())
			case !cell.Exists() && (one.Type == "number" || one.Selector == "text" || one.Selector == "warning"):
				// A row may lack its place or a value, and complete standings have no warning.
				cells = append(cells, nil)
			default:
				return nil, fmt.Errorf("column %q finds no %s in %s", one.Selector, one.Type, element.Raw)
			}
		}
		rows = append(rows, cells)
	}
	return rows, nil
}

// selectRoot uses JSONata only if GJSON finds nothing. GJSON finds `{}` for JSONata's `rows.{"name": key[0]}`.
func selectRoot(response []byte, selector string) (gjson.Result, error) {
	if selector == "" {
		return gjson.ParseBytes(response), nil
	}
	if found := gjson.GetBytes(response, selector); found.Exists() {
		return gjson.Parse(found.String()), nil
	}
	var document any
	if err := json.Unmarshal(response, &document); err != nil {
		return gjson.Result{}, err
	}
	expression, err := jsonata.Compile(selector)
	if err != nil {
		return gjson.Result{}, err
	}
	value, err := expression.Eval(document)
	if err != nil {
		return gjson.Result{}, err
	}
	text, err := json.Marshal(value)
	return gjson.ParseBytes(text), err
}
