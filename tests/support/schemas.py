# SPDX-License-Identifier: Apache-2.0
"""The JSON Schemas of docs/schema, which refer to each other."""

import json
from pathlib import Path
from typing import Any

from jsonschema import Draft202012Validator
from referencing import Registry, Resource

SCHEMAS: dict[str, dict[str, Any]] = {
    path.name.partition(".")[0]: json.loads(path.read_text(encoding="utf-8"))
    for path in sorted(Path(__file__).resolve().parents[2].glob("docs/schema/*.schema.json"))
}


def validator(name: str) -> Draft202012Validator:
    known = [(schema["$id"], Resource.from_contents(schema)) for schema in SCHEMAS.values() if "$id" in schema]
    return Draft202012Validator(SCHEMAS[name], registry=Registry().with_resources(known))
