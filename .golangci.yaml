# .ci/run lint applies these linters to the root module and the client module.
# The layout of the code (columns, statements, parentheses) is checked by internal/archtest.
version: "2"

run:
  build-tags: [integration, nightly, record]

linters:
  default: none
  enable: # in alphabetical order
    - errorlint
    - ineffassign
    - staticcheck
    - unparam
    - unused
  settings:
    errorlint:
      errorf: false # %v deliberately keeps an error, and the outcome that it states, out of the chain
    staticcheck:
      # These are the default checks of the staticcheck program. The QF checks only suggest rewrites.
      checks: [all, -QF*, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022]
  exclusions:
    rules:
      # Tests check for exact errors, and their helpers may get the same argument from all callers.
      - path: _test\.go
        linters: [errorlint, unparam]
      # Raft compares this error with ==, so the code around Raft must do the same.
      - source: '[=!]= raft\.ErrLogNotFound'
        linters: [errorlint]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
