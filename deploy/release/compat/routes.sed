# Intended differences from the last release's route test and its golden files. Remove all entries after a release.
# The routes for adopting defaults are deleted.
/^GET \/muster\/v1\/instance-indexes$/,/^  TRACE /d
/^POST \/muster\/v1\/secrets-key\/encrypt$/,/^  no leader /d
s/(refused: body: json: )cannot unmarshal string into Go struct$/\1unknown field "adopt_defaults"/
