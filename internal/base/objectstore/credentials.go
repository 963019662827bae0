package objectstore

import (
	"errors"
	"net/http"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

var errNoCredentials = errors.New("there are no credentials for the store: configure them, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or set AWS_SHARED_CREDENTIALS_FILE")

// credentials returns the configured credentials, or else those that the AWS tools
// would use. The instance role is tried only for a store at Amazon, where a metadata
// service can be expected.
func (c *Config) credentials(at location, client *http.Client) (*credentials.Credentials, error) {
	if c.AccessKey != "" {
		return credentials.NewStaticV4(c.AccessKey, c.SecretKey, ""), nil
	}
	for _, from := range []credentials.Provider{&credentials.EnvAWS{}, &credentials.FileAWSCredentials{}} {
		found := credentials.New(from)
		// An error means that the credentials file does not exist.
		if v, err := found.GetWithContext(&credentials.CredContext{Client: client}); err == nil && v.AccessKeyID != "" && v.SecretAccessKey != "" {
			return found, nil
		}
	}
	if isAmazon(at.endpoint.Hostname()) {
		return credentials.New(&credentials.IAM{}), nil
	}
	return nil, errNoCredentials
}
