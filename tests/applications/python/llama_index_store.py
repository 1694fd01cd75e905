"""LlamaIndex's vector store: index management, retrieval, metadata filters and deletes, without any polling."""
import asyncio
import unittest

import cluster
from embeddings import DIMENSIONS, NOTES, embed, score
from llama_index.core import VectorStoreIndex
from llama_index.core.embeddings import BaseEmbedding
from llama_index.core.schema import NodeRelationship, RelatedNodeInfo, TextNode
from llama_index.core.vector_stores import MetadataFilter, MetadataFilters
from llama_index.vector_stores.mongodb import MongoDBAtlasVectorSearch

check = unittest.TestCase()


class WordEmbedding(BaseEmbedding):
    def _get_text_embedding(self, text: str) -> list[float]:
        return embed(text)

    def _get_query_embedding(self, query: str) -> list[float]:
        return embed(query)

    async def _aget_query_embedding(self, query: str) -> list[float]:
        return embed(query)


def note(name: str) -> TextNode:
    return TextNode(
        id_=name,
        text=NOTES[name],
        metadata={"topic": name},
        excluded_embed_metadata_keys=["topic"],
        relationships={NodeRelationship.SOURCE: RelatedNodeInfo(node_id=f"{name}.txt")},
    )


async def exercise(index: VectorStoreIndex) -> None:
    index.insert_nodes([note("cats")])
    retriever = index.as_retriever(similarity_top_k=2)
    for found in [retriever.retrieve("cats mice"), await retriever.aretrieve("cats mice")]:
        check.assertEqual([one.node_id for one in found], ["cats", "dogs"])
        check.assertAlmostEqual(found[0].score, score("cats mice", NOTES["cats"]), places=6)

    filters = MetadataFilters(filters=[MetadataFilter(key="topic", value="raft")])
    filtered = index.as_retriever(similarity_top_k=1, filters=filters).retrieve("cats mice")
    check.assertEqual([one.node_id for one in filtered], ["raft"])

    index.delete_ref_doc("cats.txt")
    check.assertEqual([one.node_id for one in retriever.retrieve("cats mice")], ["dogs", "raft"])


async def main() -> None:
    # The store reads MONGODB_URI itself.
    store = MongoDBAtlasVectorSearch(db_name="app", collection_name="notes")
    store.create_vector_search_index(DIMENSIONS, "embedding", "euclidean", wait_until_complete=10)
    store.update_vector_search_index(DIMENSIONS, "embedding", "cosine", ["metadata.topic"], wait_until_complete=10)
    index = VectorStoreIndex.from_vector_store(store, WordEmbedding())
    index.insert_nodes([note("dogs"), note("raft")])
    await exercise(index)

    cluster.kill_leader()
    await exercise(index)

    store.drop_vector_search_index(wait_until_complete=10)
    check.assertEqual(list(store.collection.list_search_indexes()), [])
    await store.async_client.close()


asyncio.run(main())
