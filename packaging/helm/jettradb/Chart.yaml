apiVersion: v2
name: jettradb
description: A replicated JSON document database
type: application
version: 0.8.0
appVersion: "0.8.0"
