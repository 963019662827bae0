# shellcheck shell=bash
# Creates a trusted certificate for the manual's host names, where docs/production.md expects one.
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=media.example.org \
  -addext subjectAltName=DNS:media.example.org,DNS:app.example,DNS:a.example,DNS:b.example,DNS:idp.example,DNS:localhost \
  -keyout /etc/ssl/media.key -out /etc/ssl/media.pem
cat /etc/ssl/media.pem >>/etc/ssl/certs/ca-certificates.crt
