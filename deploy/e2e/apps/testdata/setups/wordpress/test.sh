# WordPress in Apache, with MariaDB. Each record is a post.
initialize() {
	http "$NODE:8002/wp-admin/install.php?step=2" -d weblog_title=Shop -d user_name=admin -d admin_email=admin@shop.test \
		-d admin_password=example -d admin_password2=example | expect 'Success!|Already Installed'
}

write() {
	post=$(printf '<member><name>%s</name><value>%s</value></member>' post_title "$1" post_status publish)
	params=$(printf '<param><value>%s</value></param>' 1 admin example "<struct>$post</struct>")
	http "$NODE:8002/xmlrpc.php" -d "<methodCall><methodName>wp.newPost</methodName><params>$params</params></methodCall>" |
		expect '<string>[0-9]+</string>'
}

read_all() { http "$NODE:8002/?rest_route=/wp/v2/posts&_fields=title"; }
