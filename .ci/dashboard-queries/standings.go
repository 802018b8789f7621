package main

// Compares the rows of a query with the response, which it reads without any selector.

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
)

type standings struct {
	State   string
	Warning any
	Totals  struct{ Counted float64 }
	Tallies map[string]struct {
		Rows         []row
		WithoutValue []row `json:"without_value"`
		Duration     bool
	}
}

type row struct {
	Key   []any
	Value any
	Text  any
	Then  []struct{ Value any }
	Parts []struct{ Value any }
}

// compareWithStandings fails unless each row has the expected values. If the path has the parameter `tally`, these are
// the key and the values of each row of this tally. Otherwise, one row has the number of ballots, the contest's state
// and its warning.
func compareWithStandings(rows [][]any, path string, response []byte) error {
	var actual standings
	if err := json.Unmarshal(response, &actual); err != nil {
		return err
	}
	address, err := url.Parse(path)
	if err != nil {
		return err
	}
	expected := [][]any{{actual.Totals.Counted, actual.State}}
	if actual.Warning != nil {
		expected[0] = append(expected[0], actual.Warning)
	}
	isEmpty := actual.Totals.Counted == 0
	if tally := address.Query().Get("tally"); tally != "" {
		expected = nil
		all := actual.Tallies[tally].Rows
		// Only tables list rows without a value.
		if len(rows) > len(all) {
			all = append(all, actual.Tallies[tally].WithoutValue...)
		}
		for _, one := range all {
			shown := one.Value
			if actual.Tallies[tally].Duration {
				shown = one.Text
			}
			cells := append(one.Key, shown)
			for _, later := range slices.Concat(one.Then, one.Parts) {
				cells = append(cells, later.Value)
			}
			expected = append(expected, cells)
		}
		isEmpty = len(actual.Tallies[tally].Rows) == 0
	}
	if isEmpty != *withoutBallots {
		return fmt.Errorf("-empty is %t, but GET %s returns %s", *withoutBallots, path, response)
	}
	if len(rows) != len(expected) {
		return fmt.Errorf("the query returns %d rows; expected %d", len(rows), len(expected))
	}
	for index, row := range rows {
		for _, value := range expected[index] {
			if !slices.Contains(row, value) {
				return fmt.Errorf("row %d is %v; expected the values %v", index+1, row, expected[index])
			}
		}
	}
	return nil
}
