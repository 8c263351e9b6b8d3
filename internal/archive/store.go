package archive

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"io/fs"
	"net/url"
	"strings"

	"tripod.dev/tripod/hub/api/textfile"
)

// The keys of a store's Secret.
const (
	KeyEndpoint        = "endpoint"
	KeyBucket          = "bucket"
	KeyPrefix          = "prefix"
	KeyRegion          = "region"
	KeyCenter          = "center"
	KeyAccessKeyID     = "accessKeyID"
	KeySecretAccessKey = "secretAccessKey"
	KeyCA              = "ca.crt"
)

// defaultRegion is the region that S3 servers without regions expect in a signature.
const defaultRegion = "us-east-1"

// Store is an S3 bucket with its credentials. A Secret describes it, so that one file is enough to reach it without the hub.
type Store struct {
	// Name is the name of the Secret.
	Name string `json:"name"`
	// Center is the center in which the store keeps its data. It is empty for a store outside the fleet.
	Center string `json:"center,omitempty"`
	// Endpoint is an http or https URL without a path.
	Endpoint string `json:"endpoint"`
	Bucket   string `json:"bucket"`
	// Prefix has no leading or trailing slash, and may be empty.
	Prefix string `json:"prefix,omitempty"`
	// Region is S3's region, which is unrelated to Tripod's regions.
	Region          string `json:"region"`
	AccessKeyID     string `json:"accessKeyID"`
	SecretAccessKey string `json:"secretAccessKey"`
	// CA is the PEM bundle that verifies the endpoint. If it is empty, the system's CAs are used.
	CA string `json:"ca,omitempty"`
}

// ParseStore reads the data of a store's Secret.
func ParseStore(name string, data map[string][]byte) (Store, error) {
	value := func(key string) string { return strings.TrimSpace(string(textfile.Plain(data[key]))) }
	for _, key := range []string{KeyEndpoint, KeyBucket, KeyAccessKeyID, KeySecretAccessKey} {
		if value(key) == "" {
			return Store{}, fmt.Errorf("the Secret %s has no key %s. Add it", name, key)
		}
	}
	for _, key := range []string{KeyBucket, KeyPrefix, KeyRegion, KeyAccessKeyID, KeySecretAccessKey} {
		if strings.ContainsAny(value(key), "\r\n\x00") {
			return Store{}, fmt.Errorf("the key %s of the Secret %s has more than one line. Correct it", key, name)
		}
	}
	prefix := strings.Trim(value(KeyPrefix), "/")
	if prefix != "" && !fs.ValidPath(prefix) || prefix == "." {
		return Store{}, fmt.Errorf("the key %s of the Secret %s must be a path without empty elements, . or .., such as fleet/archive", KeyPrefix, name)
	}
	endpoint, err := url.Parse(strings.TrimRight(value(KeyEndpoint), "/"))
	if err != nil || endpoint.Host == "" || endpoint.Scheme != "https" && endpoint.Scheme != "http" ||
		*endpoint != (url.URL{Scheme: endpoint.Scheme, Host: endpoint.Host}) {
		return Store{}, fmt.Errorf("the key %s of the Secret %s must be a URL without a path, such as https://s3.example.com:9000", KeyEndpoint, name)
	}
	if ca := value(KeyCA); ca != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(ca)) {
		return Store{}, fmt.Errorf("the key %s of the Secret %s has no PEM certificate. Correct or remove it", KeyCA, name)
	}
	return Store{
		Name: name, Center: value(KeyCenter), Endpoint: endpoint.String(), Bucket: value(KeyBucket), Prefix: prefix,
		Region: cmp.Or(value(KeyRegion), defaultRegion), AccessKeyID: value(KeyAccessKeyID), SecretAccessKey: value(KeySecretAccessKey), CA: value(KeyCA),
	}, nil
}
