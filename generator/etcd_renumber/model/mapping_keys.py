"""How a key of mapping.yaml is declared, and how the reader and the writer look up its declaration."""

from __future__ import annotations

from dataclasses import MISSING, dataclass, field, fields, is_dataclass, replace
from functools import cache
from typing import Any, ClassVar, get_args, get_origin, get_type_hints

from pydantic import ConfigDict, SerializerFunctionWrapHandler, model_serializer
from typing_extensions import is_typeddict

from etcd_renumber.model.mapping_types import FreeText, OneLine


def key(description: str, default: Any = MISSING, *, stored: bool | None = None, **options: Any) -> Any:
    """Declare a key. The description appears in the JSON Schema. A key without a default is required.

    change.json contains a key if its value differs from the default. `stored=True` always includes it, and
    `stored=False` never does. `options` are those of `dataclasses.field`.
    """
    return field(default=default, metadata={"description": description, "stored": stored}, **options)


class Section:
    """The base of each dataclass whose fields are keys. pydantic validates input; the constructor does not."""

    __pydantic_config__: ClassVar[ConfigDict] = ConfigDict(extra="forbid")

    @model_serializer(mode="wrap")
    def _stored_keys(self: Any, serialize: SerializerFunctionWrapHandler) -> dict[str, Any]:
        keys = keys_of(self.__class__)
        return {
            name: value
            for name, value in serialize(self).items()
            if name in keys and keys[name].is_stored(getattr(self, name))
        }


@dataclass(frozen=True)
class Key:
    """The declaration of a key. `kind` is the class of its value, or of the entries if the value is a list."""

    kind: Any
    is_text: bool = False  # a sentence or a command, not a single word
    is_list: bool = False
    description: str = ""
    default: Any = None
    stored: bool | None = None

    def is_stored(self, value: object) -> bool:
        """Return whether change.json contains this key if it has this value."""
        return value != self.default if self.stored is None else self.stored


@cache
def keys_of(kind: Any) -> dict[str, Key]:
    """Return the keys of a section by name. Any other class has none."""
    if not is_dataclass(kind) and not is_typeddict(kind):
        return {}
    types = get_type_hints(kind, include_extras=True)
    if is_typeddict(kind):
        return {name: _key_of_type(annotation) for name, annotation in types.items()}
    return {
        declared.name: replace(
            _key_of_type(types[declared.name]),
            default=declared.default if declared.default_factory is MISSING else declared.default_factory(),
            **declared.metadata,
        )
        for declared in fields(kind)
        if declared.metadata
    }


def key_at(kind: Any, path: str) -> Key | None:
    """Return the declaration for a path such as `members.0.new`, or None if there is no such key."""
    declaration: Key | None = Key(kind)
    for name in path.split("."):
        if declaration and name and not name.isdigit():
            declaration = keys_of(declaration.kind).get(name)
    return declaration


def _key_of_type(annotation: Any) -> Key:
    """Return what a type shows about its key, by looking inside `Annotated`, `tuple` and `| None`."""
    inner = get_args(annotation)
    if not inner:
        return Key(annotation)
    if any(get_args(text)[1] in inner for text in (FreeText, OneLine)):
        return Key(str, is_text=True)
    declaration = _key_of_type(inner[0])
    return replace(declaration, is_list=True) if get_origin(annotation) is tuple else declaration
