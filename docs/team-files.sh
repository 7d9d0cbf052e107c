#!/bin/sh
# Writes the keys and settings of a team's owner and one member into server/ and laptop/. Needs OpenSSL 1.1.1 or later.
# Copy it, and put in your own names, addresses and remote.
set -eu
umask 077
for hub in server laptop; do
  mkdir "$hub"
  openssl genpkey -algorithm ed25519 -out "$hub/identity.pem"
done
openssl req -x509 -new -key server/identity.pem -subj '/CN=synapse hub' -days 36500 \
  -addext keyUsage=digitalSignature,keyCertSign -out server/certificate.pem
public_key() { openssl pkey -in "$1/identity.pem" -pubout -outform DER | tail -c 32 | openssl base64 -A; }

cat >server/hub.toml <<END
id = "server"
listen = "10.0.0.9:8731"

[peers.laptop]
key = "$(public_key laptop)"

[namespaces."acme/api"]
owner = "server"
remotes = ["git@example.com:acme/api.git"]
edits = "warn"
members = ["laptop"]
END

cat >laptop/hub.toml <<END
id = "laptop"

[peers.server]
key = "$(public_key server)"
url = "https://10.0.0.9:8731"
certificate = "$(openssl x509 -in server/certificate.pem -outform DER | openssl base64 -A)"

[namespaces."acme/api"]
owner = "server"
remotes = ["git@example.com:acme/api.git"]
END
