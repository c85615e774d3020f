# An HTTP server that also acts as a client, so that a test can make a task connect to another task.
#
#   GET /fetch/SECONDS/HOST:PORT  requests /$MARKER from HOST:PORT, and returns "OWN_ADDRESS RESPONSE" or an error
#   GET any other path            returns "SERVICE VERSION CLIENT_ADDRESS PATH"
#
# It does not handle SIGTERM, so only the cluster can prevent failed requests during an update.
use strict;
use IO::Socket::INET;

# Most tests use only IPv4, and do not load the larger module.
sub dual_stack { require IO::Socket::IP; return "IO::Socket::IP" }

sub fetch {
    my ($seconds, $target) = @_;
    # The module is loaded before the alarm is set, because its eval blocks would catch the alarm's exception.
    my $class = $target =~ /^\[/ ? dual_stack() : "IO::Socket::INET";
    local $SIG{ALRM} = sub { die "timed out\n" };
    alarm $seconds;
    my $server = $class->new(PeerAddr => $target) or die "$@\n";
    print $server "GET /$ENV{MARKER} HTTP/1.0\r\n\r\n";
    my $own = $server->sockhost;
    my ($body) = join("", <$server>) =~ /\r\n\r\n(.+)/s or die "no response: $!\n";
    return "$own $body";
}

my @options = (Listen => 128, LocalPort => $ENV{LISTEN}, ReuseAddr => 1);
my $listener = $ENV{DUAL_STACK} ? dual_stack()->new(@options, LocalHost => "::") : IO::Socket::INET->new(@options);
$listener or die "listen: $!";
$SIG{CHLD} = "IGNORE";
while (1) {
    my $client = $listener->accept or next;
    next if fork;
    close $listener;
    my ($path) = <$client> =~ m{^GET /(\S*)} or exit;
    while (<$client>) { last if /^\r?$/ }
    my ($status, $body) = (200, join(" ", $ENV{MARATHON_APP_ID}, $ENV{VERSION}, $client->peerhost, $path));
    if ($path =~ m{^fetch/(\d+)/(.+)}) {
        $body = eval { fetch($1, $2) } or ($status, $body) = (502, $@);
        alarm 0;
    }
    print $client "HTTP/1.0 $status -\r\nContent-Length: ", length($body), "\r\n\r\n", $body;
    exit;
}
