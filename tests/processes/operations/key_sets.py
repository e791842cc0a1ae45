"""Lets a node fetch its keys from issuers with the habits of real ones.

    key_sets.py PROGRAM [CASE...]
"""

import base64
import json
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

from bare_calls import connect
from nodes import free_ports, require, three_nodes, wait_until
from sole_node import SoleNode, run_cases
from tokens import INVALID_TOKEN, Key, exchange, session_ms


class Issuer(HTTPServer):
    def __init__(self, node: SoleNode) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.node, self.key = node, Key(node.folder, "k")
        self.published: dict[str, object] = dict(self.key.published())
        self.media_type, self.cookie = "application/json", "c"
        self.authorization: str | None = None
        (self.login_port,) = free_ports(1)

    def check_login(self, options: str = "") -> None:
        self.node.settings[1] |= {
            "listeners": f"{self.node.config(1)['listeners']},SASL_PLAINTEXT://127.0.0.1:{self.login_port}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "OAUTHBEARER",
            "sasl.oauthbearer.jwks.endpoint.url": f"http://127.0.0.1:{self.server_port}/keys",
            "sasl.oauthbearer.expected.issuer": "https://issuer",
            "sasl.oauthbearer.expected.audience": "kafka",
            "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config":
                f"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required {options};",
        }
        self.node.restart()
        require(session_ms(self.login_port, self.key.token("ann")) is not None, "the token is refused")


class Handler(BaseHTTPRequestHandler):
    server: Issuer

    def do_GET(self) -> None:
        accepted = self.server.media_type in self.headers.get("Accept", self.server.media_type)
        allowed = self.headers.get("Authorization") == self.server.authorization
        self.send_response_only(401 if not allowed else 200 if accepted else 406)
        self.send_header("Set-Cookie", self.server.cookie)
        self.end_headers()
        self.wfile.write(json.dumps({"keys": [self.server.published]}).encode())


@contextmanager
def new_issuer() -> Iterator[Issuer]:
    with three_nodes(sys.argv[1], {}, SoleNode) as node, Issuer(node) as issuer:
        threading.Thread(target=issuer.serve_forever, args=(0.05,), daemon=True).start()
        yield issuer
        issuer.shutdown()


def media_type() -> None:
    with new_issuer() as issuer:
        issuer.media_type = "application/jwk-set+json"
        issuer.check_login()


def bearer_token() -> None:
    with new_issuer() as issuer:
        path = issuer.node.folder / "token"
        path.write_text("first-secret\n")
        issuer.authorization, issuer.media_type = "Bearer first-secret", "never/accepted"
        issuer.check_login(f'oauth.server.bearer.token.location="{path}" oauth.include.accept.header="false"')
        path.write_text("second-secret")
        issuer.authorization, issuer.published["kid"] = "Bearer second-secret", "next"
        token = issuer.key.token("ann", kid="next")
        wait_until("the new key arrives", lambda: session_ms(issuer.login_port, token) is not None)
        require("-secret" not in issuer.node.log(1), "the log has the bearer token")


def plain_base64() -> None:
    with new_issuer() as issuer:
        issuer.published["n"] = base64.b64encode(base64.urlsafe_b64decode(f"{issuer.published['n']}==")).decode()
        issuer.check_login()


def null_members() -> None:
    with new_issuer() as issuer:
        issuer.published |= dict.fromkeys(("alg", "use", "key_ops", "d"))
        issuer.check_login()


def long_header() -> None:
    with new_issuer() as issuer:
        issuer.cookie *= 9000
        issuer.check_login()


def client_hangs_up() -> None:
    with new_issuer() as issuer:
        issuer.check_login()
        message = f"n,,\1auth=Bearer {issuer.key.token('ann', aud='other')}\1\1".encode()
        with connect(issuer.login_port) as connection, connection.makefile("rwb") as stream:
            exchange(stream, 17, b"\0\13OAUTHBEARER")
            require(INVALID_TOKEN in exchange(stream, 36, len(message).to_bytes(4) + message), "the token is accepted")
        issuer.node.stop(1)
        require("is for another audience" in issuer.node.log(1), "the log lacks the cause")


if __name__ == "__main__":
    run_cases(media_type, bearer_token, plain_base64, null_members, long_header, client_hangs_up)
