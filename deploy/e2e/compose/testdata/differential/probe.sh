#!/bin/sh
# The entry point of the stand-in images. "probe start COMMAND" prints the container's view and runs the command.
# "probe connect NAME..." connects to other containers. Under other names, it replaces programs that BusyBox lacks.
html=/usr/share/nginx/html
case "${0##*/} $1" in
"probe start")
	shift
	echo "command $(printf '[%s]' "$@")"
	echo "user $(id -u):$(id -g) groups $( (id -g; id -G) | tr ' ' '\n' | sort -u | xargs) in $PWD umask $(umask)"
	env | sed 's/^/env /'
	find / \( -path /proc -o -path /sys -o -path /dev -o -path /bin -o -path /mnt/mesos \) -prune -o \
		! -path /etc/host\* ! -path /etc/resolv.conf ! -path /etc/mtab ! -path /.dockerenv -print 2>/dev/null |
		while read -r path; do
			case $path in / | /etc | /usr | /usr/share | /usr/share/nginx) continue ;; esac
			access=read-only content=
			busybox test -w "$path" && touch -c "$path" 2>/dev/null && access=writable
			[ -f "$path" ] && content=$(crc32 2>/dev/null <"$path")
			echo "file $path $(stat -L -c '%A %u:%g' "$path") $access $content"
		done
	httpd -p 7777 -h /etc 2>/dev/null
	[ "$1" = top ] && set -- sleep infinity # its output varies
	exec "$@"
	;;
"probe connect")
	shift
	for name; do
		case $(timeout 10 wget -qO- "http://$name:7777/group" 2>&1) in
		root:*) echo "$name connects" ;;
		*refused*) echo "$name refuses" ;;
		*) echo "$name is unknown or unreachable" ;;
		esac &
	done
	wait
	;;
"nginx -t") echo "test is successful" ;;
nginx*)
	trap 'exit 0' TERM QUIT
	httpd -p 80 -h $html 2>/dev/null
	httpd -p 8080 -h $html 2>/dev/null
	sleep infinity &
	wait
	;;
curl*) exec wget -qO- "$2" ;;
"printenv ") env | sed 's/^/env /' ;;
printenv*) env | sed -n "s/^$1=//p" ;;
esac
