"""Usage: docker_manifest.py LAYOUT

Adds the metadata that `docker load` needs to a folder with one image in the OCI layout. Other engines ignore it.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any


def blob_path(descriptor: Any) -> str:
    return "blobs/" + descriptor["digest"].replace(":", "/")


def main(layout: Path) -> None:
    index = json.loads((layout / "index.json").read_text())
    [image] = index["manifests"]
    manifest = json.loads((layout / blob_path(image)).read_text())

    # Podman and buildah put this host before the name. With it, no engine looks for the image in a public registry.
    short_name = image["annotations"]["org.opencontainers.image.ref.name"]
    name = f"localhost/{short_name}"

    # Docker's containerd store reads the index, and its classic store reads only manifest.json.
    image["annotations"]["io.containerd.image.name"] = name
    (layout / "index.json").write_text(json.dumps(index))

    entry = {
        "Config": blob_path(manifest["config"]),
        "RepoTags": [name, short_name],
        "Layers": [blob_path(layer) for layer in manifest["layers"]],
    }
    (layout / "manifest.json").write_text(json.dumps([entry]))


if __name__ == "__main__":
    main(Path(sys.argv[1]))
