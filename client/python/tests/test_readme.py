import contextlib
import io
import re
import unittest
from pathlib import Path

from support import CA_CERT, ENDPOINTS, TOKEN


class Readme(unittest.TestCase):
    def test_the_programs_print_what_their_comments_say(self):
        readme = (Path(__file__).parent.parent / "README.md").read_text()
        # TestClients runs the first program at the same time, with an installed copy of the package.
        _, *programs = re.findall(r"```python\n(.*?)```", readme, re.DOTALL)
        self.assertTrue(programs)
        for program in programs:
            expected = re.findall(r"print\(.*  # (.*)", program)
            program = program.replace('"http://127.0.0.1:8080"', "endpoints, token=token, ca_cert=ca_cert")
            with contextlib.redirect_stdout(io.StringIO()) as output:
                exec(program, {"endpoints": ENDPOINTS, "token": TOKEN, "ca_cert": CA_CERT})
            self.assertEqual(output.getvalue().splitlines(), expected)
