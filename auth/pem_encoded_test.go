package auth_test

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/sluicemedia/sluice/auth"
)

// widen returns an encoder of ASCII to UTF-16 or UTF-32.
func widen(bom, before, after string) func(string) string {
	return func(s string) string {
		return bom + before + strings.Join(strings.Split(s, ""), after+before) + after
	}
}

var textEncodings = map[string]func(string) string{
	"UTF-8":                widen("", "", ""),
	"UTF-8 with BOM":       widen("\xef\xbb\xbf", "", ""),
	"UTF-16LE":             widen("\xff\xfe", "", "\x00"),
	"UTF-16BE":             widen("\xfe\xff", "\x00", ""),
	"UTF-16LE without BOM": widen("", "", "\x00"),
	"UTF-32BE":             widen("\x00\x00\xfe\xff", "\x00\x00\x00", ""),
}

func toBase64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

var wrappings = map[string]func(string) string{
	"base64":    toBase64,
	"base64url": func(s string) string { return base64.RawURLEncoding.EncodeToString([]byte(s)) },
	"variable":  func(s string) string { return "export JWT_KEY='" + toBase64(s) + "'" },
	"JSON":      func(s string) string { return `{"public_key":"` + strings.ReplaceAll(toBase64(s), "/", `\/`) + `"}` },
}

func TestPEMInUnicodeEncodings(t *testing.T) {
	t.Parallel()
	signer := signers()["ES256"]
	token := sign(t, "ES256", signer, nil, good())
	for name, encode := range textEncodings {
		t.Run(name, func(t *testing.T) {
			k := keys(t, encode(publicPEM(t, signer.Public())))
			if _, err := k.Verify(t.Context(), token); err != nil || k.CanMint() {
				t.Errorf("got %v, can mint: %t, want a key that only verifies", err, k.CanMint())
			}
		})
	}
}

func TestPublicKeyIsNeverASecret(t *testing.T) {
	t.Parallel()
	forms := map[string]string{
		"PKCS #1":      string(x509.MarshalPKCS1PublicKey(signers()["RS256"].Public().(*rsa.PublicKey))),
		"JWK list":     `[{"kty": "OKP", "crv": "Ed25519", "x": "` + secret + `"}]`,
		"XML":          "<RSAKeyValue><Modulus>" + secret + "</Modulus></RSAKeyValue>",
		"openssl text": "ED25519 Public-Key:\npub:\n" + secret,
	}
	for _, alg := range []string{"RS256", "ES256", "EdDSA"} {
		text := publicPEM(t, signers()[alg].Public())
		der, _ := pem.Decode([]byte(text))
		sshKey, err := ssh.NewPublicKey(signers()[alg].Public())
		if err != nil {
			t.Fatal(err)
		}
		forms[alg+" PEM"] = text
		forms[alg+" PEM with typographic dashes"] = strings.ReplaceAll(text, "--", "—")
		forms[alg+" PEM body"] = strings.Split(text, "-----")[2]
		forms[alg+" PEM in a string"] = strconv.Quote(text)
		forms[alg+" PEM body in a string"] = strconv.Quote(strings.Split(text, "-----")[2])
		forms[alg+" DER"] = string(der.Bytes)
		forms[alg+" SSH"] = "# comment\n" + string(ssh.MarshalAuthorizedKey(sshKey))
	}
	forms["P-256 point"] = forms["ES256 DER"][26:]
	check := func(name, file string) {
		if k, err := auth.ParseKeys([]byte(file)); err == nil && k.CanMint() {
			t.Errorf("%s became a secret", name)
		}
	}
	check("zip", "PK\x03\x04"+secret)
	for form, text := range forms {
		check(form, text)
		for wrapping, wrap := range wrappings {
			if strings.Contains(form, "PEM body") { // it is Base64 already
				break
			}
			check(form+", "+wrapping, wrap(text))
			check(form+", "+wrapping+", UTF-16", textEncodings["UTF-16LE"](wrap(text)))
		}
	}
}

func TestSecretsAreUsedByteForByte(t *testing.T) {
	t.Parallel()
	files := []string{"begin with a public key, they said; I chose a passphrase", strings.Repeat("0", 64)}
	for name, encode := range textEncodings {
		if name != "UTF-32BE" && name != "UTF-16LE without BOM" {
			files = append(files, encode(secret))
		} else if _, err := auth.ParseKeys([]byte(encode(secret))); err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
			t.Errorf("%s: got %v, want the advice to save it as UTF-8", name, err)
		}
	}
	for _, alg := range []string{"RS256", "ES256", "EdDSA"} { // the body of a private key is secret
		files = append(files, strings.Split(privatePEM(t, signers()[alg]), "-----")[2])
	}
	random := rand.NewChaCha8([32]byte{})
	for size := 32; size <= 128; size += 8 {
		raw := make([]byte, size)
		_, _ = random.Read(raw) // never fails
		files = append(files, string(raw))
		for _, wrap := range wrappings {
			files = append(files, wrap(string(raw)))
		}
	}
	for _, file := range files {
		token := sign(t, "HS256", []byte(file), nil, good())
		if _, err := keys(t, file+"\r\n").Verify(t.Context(), token); err != nil {
			t.Errorf("%q: %v", file, err)
		}
	}
}
