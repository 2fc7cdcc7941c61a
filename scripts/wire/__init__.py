"""Generates the wire types of the client libraries and the OpenAPI file from proto/."""
