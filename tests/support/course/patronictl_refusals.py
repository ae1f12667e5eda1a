"""Commands that `patronictl` refuses, with its real messages."""

RESTART_FAILED = "Failed: restart for member pgha2, status code=503, (restart failed)"
NO_CANDIDATE = "Switchover failed, details: 412, switchover is not possible: no good candidates have been found"
RESTART = "patronictl restart pgha_patroni_cluster pgha2 --force"
SWITCHOVER = "patronictl switchover --candidate pgha2 --force"
NEVER_PASSES = "checks:\n  - process: {on: [pgha1], name: etcd}\n    within: 600"
