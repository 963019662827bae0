package webhook

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/text"
)

const (
	secretPrefix = "whsec_"
	// Standard Webhooks: a secret is 24 to 64 random bytes.
	minSecret, maxSecret = 24, 64
	maxSecrets           = 16 // each makes the signature header longer
)

// Secret is a key for signing requests.
type Secret []byte

// ParseSecrets reads one secret per line, each whsec_ followed by base64. Blank lines,
// comments and quotes are ignored. Errors give the line number but not its content.
func ParseSecrets(r io.Reader) ([]Secret, error) {
	var secrets []Secret
	lines, err := text.ReadLines(r)
	if err != nil {
		return nil, err
	}
	for n, line := range lines {
		encoded, ok := strings.CutPrefix(text.Value(line), secretPrefix)
		if !ok {
			return nil, fmt.Errorf("line %d: a secret begins with %s", n, secretPrefix)
		}
		secret, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "="))
		if err != nil {
			return nil, fmt.Errorf("line %d: the text after %s is not base64", n, secretPrefix)
		}
		if len(secret) < minSecret || len(secret) > maxSecret {
			return nil, fmt.Errorf("line %d: a secret has %d to %d bytes, this one has %d", n, minSecret, maxSecret, len(secret))
		}
		if len(secrets) == maxSecrets {
			return nil, fmt.Errorf("line %d: there are more than %d secrets", n, maxSecrets)
		}
		secrets = append(secrets, secret)
	}
	if len(secrets) == 0 {
		return nil, errors.New("there is no secret")
	}
	return secrets, nil
}
