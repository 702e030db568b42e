"""Reads texts with the parser that the argument names. `readers.rs` describes the input and the output."""

import base64
import configparser
import io
import json
import sys
import tomllib
from collections.abc import Callable
from urllib.parse import parse_qsl, unquote, urlsplit
from xml.etree import ElementTree

import dotenv
import yaml
from kombu.utils.url import parse_url
from pymongo.uri_parser import parse_uri


def as_file(text: bytes) -> io.TextIOWrapper:
    return io.TextIOWrapper(io.BytesIO(text), encoding="utf-8")


def ini(text: bytes, interpolation: configparser.Interpolation | None) -> object:
    parser = configparser.ConfigParser(interpolation=interpolation)
    parser.read_file(as_file(text))
    try:
        return {name: dict(parser[name]) for name in parser.sections()}
    except configparser.InterpolationError:
        # The application stops, and gets no wrong value.
        return ini(text, None)


def url(text: bytes) -> object:
    parts = urlsplit(text.decode())
    host = parts.netloc.rpartition("@")[2]
    encoded = [parts.username, parts.password, host, parts.path, parts.fragment]
    return [[unquote(part or "") for part in encoded], parse_qsl(parts.query, keep_blank_values=True)]


def strings(node: object) -> list[str]:
    if isinstance(node, dict):
        return strings(list(node.items()))
    if isinstance(node, (list, tuple)):
        return [string for child in node for string in strings(child)]
    if isinstance(node, bool):
        return [str(node).lower()]
    return [str(node) if isinstance(node, (str, int, float)) else f"a {type(node)}"]


PARSERS: dict[str, Callable[[bytes], object]] = {
    "PyYAML": yaml.safe_load,
    "json": json.loads,
    "tomllib": lambda text: tomllib.load(io.BytesIO(text)),
    "configparser": lambda text: ini(text, None),
    "interpolation": lambda text: ini(text, configparser.BasicInterpolation()),
    "xml": lambda text: [(e.tag, e.attrib, e.text or "", e.tail or "") for e in ElementTree.fromstring(text).iter()],
    "dotenv": lambda text: dotenv.dotenv_values(stream=as_file(text)),
    "urllib": url,
    "PyMongo": lambda text: [parse_uri(text.decode())[part] for part in ("username", "password", "nodelist")],
    "Kombu": lambda text: parse_url(text.decode()),
}

parse = PARSERS[sys.argv[1]]
for line in sys.stdin:
    try:
        print(*(base64.b64encode(string.encode()).decode() for string in strings(parse(base64.b64decode(line)))))
    except Exception:
        print("!")
