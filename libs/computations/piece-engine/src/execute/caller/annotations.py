"""Finds the types that an annotation allows."""

from __future__ import annotations

from .errors import OWN_FILE

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

# Annotations often use names that the file imports only for type checkers.
ANNOTATION_MODULES = ("typing", "pathlib", "decimal")
LIST_NAMES = ("list", "List", "Sequence", "MutableSequence", "Collection", "Iterable")


def list_types(annotation: Any, scope: dict[str, Any]) -> list[Any]:
    """Returns the alternatives of an annotation: classes, None, and a tuple of values per `Literal`."""
    annotation = getattr(annotation, "__forward_arg__", annotation)
    if isinstance(annotation, str):
        import ast

        try:
            return list_written_types(ast.parse(annotation.strip(), mode="eval").body, scope)
        except (SyntaxError, RecursionError):
            return [object]
    if annotation is None or annotation is type(None):
        return [None]
    origin = getattr(annotation, "__origin__", None)
    if hasattr(annotation, "__metadata__"):
        return list_types(origin, scope)
    if str(origin).endswith(".Literal"):
        return [annotation.__args__]
    if str(origin) == "typing.Union" or type(annotation).__name__ in ("UnionType", "Union"):
        return [kind for member in annotation.__args__ for kind in list_types(member, scope)]
    for alias in ("__supertype__", "__value__"):
        if hasattr(annotation, alias):
            return list_types(getattr(annotation, alias), scope)
    kind = origin or annotation
    return [kind if isinstance(kind, type) else object]


def list_written_types(node: Any, scope: dict[str, Any]) -> list[Any]:
    """Evaluates an annotation in parts, because Python 3.8 can evaluate neither `int | None` nor `list[int]`."""
    import ast

    if isinstance(node, ast.BinOp):
        return list_written_types(node.left, scope) + list_written_types(node.right, scope)
    if not isinstance(node, ast.Subscript):
        return list_types(evaluate_node(node, scope), scope)
    inner: Any = node.slice
    if type(inner).__name__ == "Index":
        inner = inner.value
    members = inner.elts if isinstance(inner, ast.Tuple) else [inner]
    form = getattr(node.value, "attr", None) or getattr(node.value, "id", None)
    if form == "Literal":
        return [tuple(evaluate_node(member, scope) for member in members)]
    if form == "Annotated":
        return list_written_types(members[0], scope)
    if form in ("Optional", "Union"):
        kinds = [kind for member in members for kind in list_written_types(member, scope)]
        return [*kinds, None] if form == "Optional" else kinds
    return list_written_types(node.value, scope)


def evaluate_node(node: Any, scope: dict[str, Any]) -> Any:
    import ast

    try:
        return eval(compile(ast.Expression(node), OWN_FILE, "eval"), scope)
    except Exception:  # noqa: BLE001
        name = getattr(node, "attr", None) or getattr(node, "id", "")
        modules = map(__import__, ANNOTATION_MODULES)
        return next((getattr(module, name) for module in modules if hasattr(module, name)), object)


def list_element_types(annotation: Any, scope: dict[str, Any]) -> list[Any]:
    """Returns the alternatives for each element of a batch: `int` for `list[int]`."""
    if isinstance(annotation, str):
        form, _, inner = annotation.strip().partition("[")
        if inner and form.rpartition(".")[2] in LIST_NAMES:
            return list_types(inner[:-1], scope)
    elif getattr(getattr(annotation, "__origin__", None), "__name__", "") in LIST_NAMES:
        return list_types(next(iter(getattr(annotation, "__args__", ())), object), scope)
    return [object if getattr(kind, "__name__", "") in LIST_NAMES else kind for kind in list_types(annotation, scope)]
