"""The differential test: random commands on JettraDB and on MongoDB, whose results must agree.

The generator is built in layers: `values`, `patterns`, `expressions`, `filters`, `pipelines` and `commands`. It serves
both value models, and the scripts in tests/differential use it too. `pair` runs a command on both servers, `reduction`
makes a disagreement minimal, `differences` lists the permitted disagreements, and `differential` runs the test.
"""
