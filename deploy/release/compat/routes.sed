# Intended differences from the last release's route test and its golden files. Remove all entries after a release.

# Adding the first user needs the root token.
s|"admin", "POST /muster/v1/users "|"root", "POST /muster/v1/users "|
\#^POST /muster/v1/(users|secure) #{n;s/open=400/open=401/}

# A group's deployers can run frameworks, so these requests are no longer denied.
\#^GET /muster/v1/variables#{n;s/group=403/group=200/}
\#^DELETE /muster/v1/variables$#{n;s/group=403/group=409/}
\#^POST /(muster/v1/variables|muster/v1/kill|api/v1/scheduler|teardown) #{n;s/group=403/group=400/}
\#^GET /muster/v1/explain$#{n;s/group=403/group=200/;n;/^  denied /d}
