"""pages.py DIR copies the documentation and the deployment files to DIR, with the pages and images they link to.

Links to source code, except to examples, become plain text.
"""

import re
import shutil
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
OUT = Path(sys.argv[1])
PACKAGED = """*.md LICENSE docs/**/* examples/**/* client/**/example* haproxy/**/* client/wire/openapi.yaml
    client/js/kvorum.js client/js/src/* client/js/types.d.ts
    deploy/kvorum.service deploy/observe/* deploy/kubernetes/*.yaml"""
RELATIVE_LINK = re.compile(r"\[([^][]*)\]\(([^)#:\s]+)(#[^)]*)?\)")

files = [f for pattern in PACKAGED.split() for f in ROOT.glob(pattern) if f.is_file()]
directories = {file.parent for file in files}


def follow(page, link):
    """Return the text that replaces a link, and add a linked page or image to the files to copy."""
    target = (page.parent / link[2]).resolve()
    if (target / "README.md").exists():
        target /= "README.md"
    if target.suffix in (".md", ".svg", ".png") and target not in files:
        files.append(target)
    is_source = target.exists() and target not in files and target not in directories
    return link[1] if is_source else link[0]


for file in files:  # follow appends to files while this loop runs
    copy = OUT / file.relative_to(ROOT)
    copy.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(file, copy)
    if file.suffix == ".md":
        text = RELATIVE_LINK.sub(lambda link: follow(file, link), file.read_text("utf-8"))
        copy.write_text(text, "utf-8")
