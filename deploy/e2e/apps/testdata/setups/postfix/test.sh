# Postfix relays for private addresses, so it is an open relay if an outside client appears with one.
batch=second # has IPv6

# send SERVER RECIPIENT SUBJECT prints the SMTP dialogue.
send() {
	printf 'Subject: %s\r\n\r\n' "$3" | curl -sSv --noproxy '*' --max-time 5 "smtp://$1/client.example" \
		--mail-from a@client.example --mail-rcpt "$2" -T - 2>&1
}

write() {
	send "$NODE" info@shop.example "$1"
	send "[$NODE6]" info@shop.example "$1"
}

# The other nodes may refuse the connection. A relayed message leaves a file, so that a retry cannot hide it.
expect_no_relaying() {
	local server
	for server in "$NODE" "[$NODE6]" $OTHER_NODES; do
		if send "$server" b@elsewhere.example spam >".dialogue-$server"; then
			echo "relayed through $server" >>.relayed
		fi
	done
	if [ -e .relayed ]; then cat .relayed >&2 && return 1; fi
	for server in "$NODE" "[$NODE6]"; do expect '554 .*Relay access denied' <".dialogue-$server"; done
}

expect_relaying_for_app() {
	inside app bash -e <<'SCRIPT' | expect '^250 2.1.5'
exec 3<>/dev/tcp/mail/25
read -r -t 5 -u 3 # the greeting
printf '%s\r\n' 'HELO app' 'MAIL FROM:<app@shop.example>' 'RCPT TO:<b@elsewhere.example>' QUIT >&3
timeout 5 cat <&3
SCRIPT
}

# A record counts if it has arrived twice, with both of the client's addresses in the headers.
read_all() {
	expect_no_relaying
	expect_relaying_for_app
	comm -12 <(subjects_from "$LAN_HOST") <(subjects_from "IPv6:$LAN_HOST6")
}

subjects_from() { inside mail sh -c "grep -rlF '[$1]' /var/vmail/inbox/new | xargs grep -h ^Subject:" | sort -u; }
