# An application that knows nothing of Vault. For each connection, it logs in to PostgreSQL with its variables, and prints
# the user and COLOUR. After SIGTERM it serves until no call has come for three seconds, and finishes the calls that it has.
# A fixed time is too short on a busy machine, where its endpoint is removed late.
use IO::Socket::INET;

my $server = IO::Socket::INET->new(LocalPort => 8080, Listen => 64, ReuseAddr => 1) or die "cannot listen: $!";
my $stopping;
$SIG{TERM} = sub { $stopping = 1; alarm 3 };
$SIG{ALRM} = sub { wait; exit };
$SIG{CHLD} = 'IGNORE';
while (1) {
    my $client = $server->accept or next;
    # The readiness probe sends nothing.
    next if !<$client>;
    alarm 3 if $stopping;
    next if fork;
    $SIG{CHLD} = 'DEFAULT';
    my $user = `$ENV{PSQL} --no-psqlrc --no-password --tuples-only --no-align --command 'SELECT current_user' 2>&1`;
    print $client $? ? "failed $user" : "$ENV{COLOUR} $user";
    exit;
}
