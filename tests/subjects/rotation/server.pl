# An application that knows nothing of Vault. For each call, it logs in to PostgreSQL with its variables, and prints
# the user and COLOUR. After SIGTERM it serves until no call has come for three seconds.
# A fixed time is too short on a busy machine, where its endpoint is removed late.
use IO::Select;
use IO::Socket::INET;
use IPC::Open3;

# One psql serves all calls, because its start costs more CPU than a login. It exits if a login fails.
$SIG{PIPE} = 'IGNORE';
open3(my $to_psql, my $from_psql, undef, $ENV{PSQL}, qw(--no-psqlrc --no-password --quiet --tuples-only --no-align));

sub log_in {
    print $to_psql "\\connect\nSELECT current_user;\n";
    my $line = <$from_psql> // "psql has exited\n";
    return $line =~ /^\S+$/ ? "$ENV{COLOUR} $line" : "failed $line";
}

my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 64, ReuseAddr => 1) or die "cannot listen: $!";
my $stopping;
$SIG{TERM} = sub { $stopping = 1; alarm 3 };
$SIG{ALRM} = sub { exit };
# A client that has not sent its line yet must not delay the others.
my $sockets = IO::Select->new($server);
while (1) {
    for my $socket ($sockets->can_read) {
        if ($socket == $server) {
            $sockets->add(scalar $server->accept);
            next;
        }
        $sockets->remove($socket);
        # The readiness probe sends nothing.
        if (<$socket>) {
            local $SIG{ALRM} = 'IGNORE';
            print $socket log_in();
            alarm 3 if $stopping;
        }
        close $socket;
    }
}
