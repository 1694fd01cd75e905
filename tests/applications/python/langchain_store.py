"""LangChain's vector store: index management, scores, filters, MMR, upserts and deletes, without any polling."""
import unittest

import cluster
from embeddings import DIMENSIONS, NOTES, embed, score
from langchain_core.embeddings import Embeddings
from langchain_mongodb import MongoDBAtlasVectorSearch
from langchain_mongodb.index import drop_vector_search_index

check = unittest.TestCase()


class WordEmbeddings(Embeddings):
    def embed_documents(self, texts: list[str]) -> list[list[float]]:
        return [embed(text) for text in texts]

    def embed_query(self, text: str) -> list[float]:
        return embed(text)


def exercise(store: MongoDBAtlasVectorSearch) -> None:
    def nearest(query: str, **options: object) -> list[str | None]:
        return [document.id for document in store.similarity_search(query, k=1, **options)]

    store.add_texts(NOTES.values(), [{"topic": name} for name in NOTES], list(NOTES))
    found = store.similarity_search_with_score("cats mice", k=2)
    check.assertEqual([document.id for document, _ in found], ["cats", "dogs"])
    for document, value in found:
        check.assertAlmostEqual(value, score("cats mice", document.page_content), places=6)

    check.assertEqual(nearest("cats mice", pre_filter={"topic": {"$ne": "cats"}}), ["dogs"])
    check.assertEqual(nearest("cats mice", post_filter_pipeline=[{"$match": {"topic": "dogs"}}]), [])
    diverse = store.max_marginal_relevance_search("cats mice", k=2, lambda_mult=0)
    check.assertEqual([document.id for document in diverse], ["cats", "raft"])
    retriever = store.as_retriever(search_type="similarity_score_threshold", search_kwargs={"score_threshold": 0.7})
    check.assertEqual([document.id for document in retriever.invoke("raft leader")], ["raft"])

    store.add_texts(["cats mice"], ids=["raft"])
    check.assertEqual(nearest("cats mice"), ["raft"])
    store.delete(["raft"])
    check.assertEqual(nearest("cats mice"), ["cats"])


def main() -> None:
    store = MongoDBAtlasVectorSearch.from_connection_string(
        cluster.URI, "app.notes", WordEmbeddings(), dimensions=DIMENSIONS
    )
    store.create_vector_search_index(DIMENSIONS, filters=["topic"], update=True, wait_until_complete=10)
    exercise(store)

    cluster.kill_leader()
    check.assertEqual(store.similarity_search("cars", k=1)[0].id, "dogs")
    exercise(store)

    drop_vector_search_index(store.collection, "vector_index", wait_until_complete=10)
    store.close()


main()
