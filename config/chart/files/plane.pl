# A web server for trials that answers each request with its first argument. It needs only the perl-base of Biplane's image.
use strict;
use warnings;
use IO::Socket::IP;

my $plane = shift;
my @port = (LocalPort => 8080, Listen => 128, ReuseAddr => 1);
my $server = IO::Socket::IP->new(LocalHost => '::', V6Only => 0, @port) || IO::Socket::IP->new(LocalHost => '0.0.0.0', @port)
    or die "cannot listen on port 8080: $!\n";
$SIG{TERM} = sub { exit };
$SIG{CHLD} = 'IGNORE';
while (1) {
    my $client = $server->accept or next;
    next if fork // 1;
    alarm 10;
    while (my $line = <$client>) { last if $line !~ /\S/ }
    my $length = length($plane) + 1;
    print $client "HTTP/1.1 200 OK\r\nx-plane: $plane\r\ncontent-length: $length\r\nconnection: close\r\n\r\n$plane\n";
    exit;
}
