# Intended differences from the last release's route test and its golden files. Remove all entries after a release.
# Hints name the commands that replaced these.
s/(see `muster cluster (silence|webhook)) list`/\1`/
s/(see `muster node settings) lis.*/\1`/
