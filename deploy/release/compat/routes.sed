# Intended differences from the last release's route test and its golden files. Remove all entries after a release.
# Hints name the commands that replaced these.
s/(see `muster cluster (silence|webhook)) list`/\1`/
s/(see `muster node settings) lis.*/\1`/
# A group's users may read these reports, which then list only the group's own work.
\#^GET /muster/v1/(usage|network/services)$# {
n
s/group=403/group=200/
n
/^  denied /d
}
