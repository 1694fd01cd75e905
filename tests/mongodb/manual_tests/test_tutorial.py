"""The driver program of the tutorial."""
import subprocess
import sys
from pathlib import Path

from database_case import DatabaseCase


class Tutorial(DatabaseCase):
    def test_the_program_prints_what_the_page_says(self):
        page = (Path(__file__).resolve().parents[3] / "docs/tutorial.md").read_text(encoding="utf-8")
        program, rest = page.split("```python\n")[1].split("```", 1)
        self.addCleanup(self.db.client.drop_database, "billing")
        output = subprocess.check_output([sys.executable, "-c", program], text=True)
        self.assertIn(f"It prints `{output.strip()}`.", rest)
