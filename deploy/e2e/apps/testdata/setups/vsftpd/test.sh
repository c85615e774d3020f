# Passive FTP through a range of published ports. Both connections of a client must come from one address.
ftp() { curl -sS --noproxy '*' --max-time 5 "$@"; }
write() { ftp -T compose.yaml "ftp://$NODE/scans/$1"; }
read_all() { ftp "ftp://$NODE/scans/"; }
