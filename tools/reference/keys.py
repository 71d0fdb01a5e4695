"""The pages of keys, from the JSON schemas of the run file and the product file."""

from collections.abc import Iterator
from typing import Any

from markup import code_list, prose, table

Schema = dict[str, Any]


def value_of(schema: Schema) -> str:
    """What a key takes, in a few words."""
    if "anyOf" in schema:
        return " or ".join(map(value_of, schema["anyOf"]))
    if "const" in schema or "enum" in schema:
        return code_list(schema.get("enum") or [schema["const"]])
    if schema["type"] == "integer":
        return f"{schema['minimum']:,} to {schema['maximum']:,}"
    if "ms)?" in schema.get("pattern", ""):
        return "duration"
    return {"array": "list", "object": "mapping", "boolean": "`true`, `false`"}.get(str(schema["type"]), "text")


def rows_below(path: str, schema: Schema, root: Schema) -> Iterator[list[str]]:
    """A row for each key below `path`, at any depth."""
    if "items" in schema:
        yield from rows_below(f"{path}[]", schema["items"], root)
    if isinstance(schema.get("additionalProperties"), dict):
        yield from rows_below(f"{path}.NAME", schema["additionalProperties"], root)
    for key, child in schema.get("properties", {}).items():
        row = row_of(f"{path}.", key, schema)
        if child.get("properties") and child["properties"] == root["properties"].get(key, {}).get("properties"):
            yield [row[0], f"as [`{key}`](#{key.lower()})", row[2]]
        else:
            yield row
            yield from rows_below(f"{path}.{key}", child, root)


def row_of(prefix: str, key: str, parent: Schema) -> list[str]:
    schema = parent["properties"][key]
    required = "**Required.** " if key in parent.get("required", []) else ""
    return [f"`{prefix}{key}`", value_of(schema), required + prose(schema["description"])]


def keys_page(title: str, introduction: str, root: Schema) -> Iterator[str]:
    header = ["key", "value", "meaning"]
    sections = {key: list(rows_below(key, schema, root)) for key, schema in root["properties"].items()}
    yield f"# {title}"
    yield introduction
    yield table(header, (row_of("", key, root) for key, rows in sections.items() if not rows))
    for key, rows in sections.items():
        if rows:
            yield f"## `{key}`"
            yield row_of("", key, root)[2]
            yield table(header, rows)
