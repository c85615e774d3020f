# Intended differences from the last release's route test and its golden files. Remove all entries after a release.
