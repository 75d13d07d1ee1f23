# SPDX-License-Identifier: Apache-2.0
"""A Hugging Face hub on the loopback interface, which answers as huggingface_hub expects."""

from __future__ import annotations

import hashlib
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

TOKEN = "mock-token"
REFUSALS = {"busy": (429, "Try again in 5 minutes"), "denied": (403, "Your token lacks a scope")}  # by owner


class MockHub(ThreadingHTTPServer):
    """`models` has the configs by model and file. Those of the owner "gated" need TOKEN."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.models: dict[str, dict[str, object]] = {}
        self.requested: list[str] = []
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.hangs_up = False
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.server.hangs_up:
            return
        name, _, rest = self.path[1:].partition("/resolve/")
        file, files = rest.partition("/")[2], self.server.models.get(name)
        if file:
            self.server.requested.append(file)
        status, error, body = 200, "", b""
        if refusal := REFUSALS.get(name.partition("/")[0]):
            status = refusal[0]
        elif files is None:
            status, error = 401, "RepoNotFound"
        elif name.startswith("gated/") and self.headers["Authorization"] != f"Bearer {TOKEN}":
            status, error = 401, "GatedRepo"
        elif file not in files:
            status, error = 404, "EntryNotFound"
        else:
            body = json.dumps(files[file]).encode()
        self.send_response(status)
        self.send_header("X-Error-Code", error)
        if refusal:
            self.send_header("X-Error-Message", refusal[1])
        self.send_header("X-Repo-Commit", hashlib.sha1(json.dumps(files).encode()).hexdigest())
        self.send_header("ETag", hashlib.sha1(body).hexdigest())
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    do_HEAD = do_GET

    def log_message(self, *_: object) -> None:
        pass
