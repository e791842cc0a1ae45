"""A client of ticket_service. It answers each line of its input: "draw" or "count".

    client.py HOST:PORT,... KEY_AND_CERTIFICATE.pem CA.pem

docs/manual/running-a-service.md shows how to generate the package `quorate.v1`.
"""
# mypy: disable-error-code="import"

import sys
import time
from pathlib import Path
from typing import Any

import grpc
from quorate.v1.proposals_pb2 import ProposalId, ProposeRequest, QueryRequest
from quorate.v1.proposals_pb2_grpc import ProposalsStub


class Client:
    def __init__(self, addresses: list[str], tls: grpc.ChannelCredentials) -> None:
        self.members = [ProposalsStub(grpc.secure_channel(address, tls)) for address in addresses]
        self.session = self.call("Propose", ProposeRequest(proposal_id=ProposalId()))
        self.sequence = 0

    def call(self, method: str, request: object) -> Any:
        """Tries one member after the other. Each passes a write on to the leader."""
        deadline = time.monotonic() + 60
        while True:
            try:
                return getattr(self.members[0], method)(request, timeout=2)
            except grpc.RpcError as error:
                if error.code() == grpc.StatusCode.INVALID_ARGUMENT or time.monotonic() > deadline:
                    raise
            self.members.append(self.members.pop(0))
            time.sleep(0.05)

    def write(self, record: bytes) -> bytes:
        """Every attempt has the same id, so the record applies once."""
        self.sequence += 1
        once = ProposalId(session_epoch=self.session.epoch, session_offset=self.session.base_offset,
                          sequence=self.sequence, settled_below=self.sequence)
        return bytes(self.call("Propose", ProposeRequest(records=[record], proposal_id=once)).results[0])

    def read(self, query: bytes) -> bytes:
        return bytes(self.call("Read", QueryRequest(query=query)).answer)


def main() -> None:
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    own, authority = (Path(name).read_bytes() for name in sys.argv[2:])
    client = Client(sys.argv[1].split(","), grpc.ssl_channel_credentials(authority, own, own))
    for line in sys.stdin:
        print((client.write(b"draw") if line.strip() == "draw" else client.read(b"count")).decode(), flush=True)


if __name__ == "__main__":
    main()
