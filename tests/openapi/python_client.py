"""Uses the client that openapi-python-client generates. Arguments: a node's URL and the administrator's password."""

import sys

from jettra_db_client import AuthenticatedClient, Client, models
from jettra_db_client.api.documents import (
    delete_document,
    get_document,
    patch_document,
    replace_document,
    save_document,
    save_documents,
)
from jettra_db_client.api.federated import get_federated_nodes
from jettra_db_client.api.queries import find_documents, query_documents
from jettra_db_client.api.users import login
from jettra_db_client.models import Document, ErrorBody, ErrorCode


def connect(url: str, password: str) -> AuthenticatedClient:
    session = login.sync(client=Client(url), body=models.LoginRequest(username="admin", password=password))
    assert isinstance(session, models.LoginResponse), session
    # The token includes its prefix.
    return AuthenticatedClient(url, token=session.token, prefix="", raise_on_unexpected_status=True)


def check_crud(client: AuthenticatedClient) -> None:
    users = {"client": client, "db": "shop", "col": "users"}
    saved = save_document.sync(**users, body=Document.from_dict({"_id": "ada", "city": "London"}))
    assert isinstance(saved, models.SavedDocument) and saved.id == "ada", saved
    etag = get_document.sync_detailed(**users, id="ada").headers["ETag"]
    assert etag == f'"{saved.rev}"', etag

    paris = Document.from_dict({"city": "Paris"})
    replaced = replace_document.sync(**users, id="ada", body=paris, if_match=etag)
    assert isinstance(replaced, models.StatusResponse) and replaced.rev > saved.rev, replaced
    stale = replace_document.sync(**users, id="ada", body=paris, if_match=etag)
    assert isinstance(stale, ErrorBody) and stale.error.code == ErrorCode.CONFLICT, stale

    patch_document.sync(**users, id="ada", body=Document.from_dict({"born": 1815}))
    ada = get_document.sync(**users, id="ada")
    assert ada.to_dict() == {"_id": "ada", "city": "Paris", "born": 1815}, ada

    delete_document.sync(**users, id="ada")
    missing = get_document.sync(**users, id="ada")
    assert isinstance(missing, ErrorBody) and missing.error.code == ErrorCode.NOT_FOUND, missing


def check_query(client: AuthenticatedClient) -> None:
    stock = {"client": client, "db": "shop", "col": "stock"}
    save_documents.sync(**stock, body=[Document.from_dict({"_id": f"i{n}", "left": n}) for n in range(5)])
    query = models.QueryRequest(filter_=models.Filter.from_dict({"left": {"$gte": 2}}), sort="left:desc", limit=2)
    first = query_documents.sync_detailed(**stock, body=query)
    assert [item["_id"] for item in first.parsed] == ["i4", "i3"], first
    query.after = first.headers["X-Jettra-Next"]
    assert [item["_id"] for item in query_documents.sync(**stock, body=query)] == ["i2"]

    plan = find_documents.sync(**stock, filter_='{"left":1}', explain=True)
    assert isinstance(plan, models.Explanation) and plan.returned == 1, plan


def check_federated_nodes(client: AuthenticatedClient) -> None:
    nodes = [(node.id, node.status, node.role) for node in get_federated_nodes.sync(client=client).nodes]
    assert nodes == [("node1", models.NodeStatus.ACTIVE, models.NodeRole.LEADER)], nodes


if __name__ == "__main__":
    connected = connect(*sys.argv[1:])
    check_crud(connected)
    check_query(connected)
    check_federated_nodes(connected)
    print("the Python client passed")
