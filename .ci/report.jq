# Reads the lines of go test -json: see "go doc test2json".

def event: fromjson? | objects;

# The last line of each package that has tests, and the first line of each failure.
def progress: event | .Output // empty | select(test("^(ok  \t|FAIL\t|--- FAIL)"));

# {name, output} of each test, package and build that did not pass. A test that was running at a
# panic or timeout has no result, and counts. Only tests have a name, and packages without such a
# test.
def failures:
  [inputs | event] | group_by(.Package // .ImportPath)[]
  | [ group_by(.Test)[]
      | (map(.Action | select(. != "output")) | last) as $result
      | select($result | IN("pass", "pause", "build-output") | not)
      | select(.[0].Test or $result != "skip")
      | .[0] + {$result, output: map(.Output // empty | select(startswith("=== ") | not)) | join("")} ]
  | length as $count | .[]
  | .name = if .Test then "\(.Package) \(.Test)\({fail: "", skip: " (skipped)"}[.result] // " (did not end)")"
    elif $count == 1 then .Package else null end;
