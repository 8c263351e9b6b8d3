package restore

import (
	"crypto"
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"tripod.dev/tripod/failover/evidence"
	"tripod.dev/tripod/hub/api/v1alpha1"
)

// signedForm binds a result to its policy. The slashes keep the subject apart from the names of runs.
func signedForm(policy *v1alpha1.BackupPolicy, check v1alpha1.RestoreCheck) (subject, digest string) {
	check.Signature = ""
	text, _ := json.Marshal(check) // API types cannot fail to marshal.
	return fmt.Sprintf("restorechecks/%s/%s/%s", policy.Namespace, policy.Name, check.Name), fmt.Sprintf("sha256:%x", sha256.Sum256(text))
}

// SignCheck returns the signature of a finished check.
func SignCheck(key crypto.Signer, policy *v1alpha1.BackupPolicy, check v1alpha1.RestoreCheck) (string, error) {
	subject, digest := signedForm(policy, check)
	return evidence.Sign(key, subject, digest)
}

// VerifyCheck fails unless the key has signed exactly this result of this policy.
func VerifyCheck(key crypto.PublicKey, policy *v1alpha1.BackupPolicy, check v1alpha1.RestoreCheck) error {
	subject, digest := signedForm(policy, check)
	return evidence.VerifySignature(key, subject, digest, check.Signature)
}
