"""The differential test: random commands on JettraDB and on MongoDB, whose results must agree.

The generator is built in layers: `values`, `expressions`, `filters`, `pipelines` and `commands`. `pair` runs a command
on both servers, `reduction` makes a disagreement minimal, `differences` lists the permitted disagreements, and
`differential` runs the test.
"""
