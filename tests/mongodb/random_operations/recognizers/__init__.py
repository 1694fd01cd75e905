"""Tests of whether a disagreement is one of the documented differences from MongoDB.

A recognizer must determine JettraDB's whole outcome: its result, its error code and the stored documents. It either
states which single values may differ (`Case.differs_only_in`), or rewrites the command or the data so that MongoDB
gives the documented outcome (`Case.behaves_like`). A condition on the input or on MongoDB's message is never enough.
"""
