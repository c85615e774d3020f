# Translates the commands of populate.sh for the binaries of formats 1 to 6.
muster() {
	local line=" $*"
	case $FORMAT$line in
	[1-3]" cluster "* | [1-3]" role "* | [1-3]" task "*) shift ;;
	[1-3]" token rm "*) set -- token revoke "$3" ;;
	[1-3]" node rm "*) set -- node remove "${@:3}" ;;
	[2-5]" service run --wait=false "*) set -- service run --detach "${@:4}" ;;
	esac
	command muster "$@"
}
