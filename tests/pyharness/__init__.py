"""What the campaigns and benchmarks in Python share. A campaign adds only its servers, its faults and its judge.

- `steps`: running a program, waiting for a condition, and the checks before a run.
- `namespaces`: running a script where all ports are free and no child outlives it.
- `processes`: named processes with their logs.
- `sites`: three network namespaces, the delay between them (`delay`), and their faults.
- `slowness`: a slow disk or a tenth of a core for one process.
- `cluster`: Biplane's files, processes, command line and API.
- `clients`: DNS and HTTP requests, and the pace at which users send them.

`tests/campaign` puts `tests` on the module path. `tests/harness` is the same for Rust.
"""
