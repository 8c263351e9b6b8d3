// Package authors records the users with whose permissions the hub applies a KeySpace's template. Admission writes the
// record, and the controller impersonates its users.
//
// The record is signed, because an older hub member stores a KeySpace without this admission. During an upgrade, a user
// could otherwise name an administrator as the author, or change the template below an administrator's name.
package authors

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

const (
	// Annotation records the users with whose permissions the hub applies a KeySpace's template. Set it to "me" to
	// become the only one.
	Annotation = "tripod.dev/authors"
	// TakeOver, as the annotation's value, asks admission to make the requesting user the only author.
	TakeOver = "me"

	keySecret = "tripod-template-signing-key"
)

// User is an authenticated user. It converts to transport.ImpersonationConfig.
type User struct {
	UserName string              `json:"name"`
	UID      string              `json:"uid,omitempty"`
	Groups   []string            `json:"groups,omitempty"`
	Extra    map[string][]string `json:"extra,omitempty"`
}

type record struct {
	Users     []User `json:"users"`
	Signature []byte `json:"signature"`
}

// Key signs and verifies records.
type Key []byte

// LoadKey reads the hub's key, and creates it on first use.
func LoadKey(ctx context.Context, api corev1client.SecretsGetter) (Key, error) {
	secrets := api.Secrets(metav1.NamespaceSystem)
	secret, err := secrets.Get(ctx, keySecret, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		secret = &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: keySecret}, Immutable: new(true), Data: map[string][]byte{"key": []byte(rand.Text())}}
		if _, err = secrets.Create(ctx, secret, metav1.CreateOptions{}); apierrors.IsAlreadyExists(err) {
			secret, err = secrets.Get(ctx, keySecret, metav1.GetOptions{})
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read Secret %s/%s: %w", metav1.NamespaceSystem, keySecret, err)
	}
	return secret.Data["key"], nil
}

// Authors returns the users of a KeySpace's record, the latest editor last. It returns none unless the record was signed
// for this template and these cells.
func (key Key) Authors(k *v1alpha1.KeySpace) []User {
	var r record
	if json.Unmarshal([]byte(k.Annotations[Annotation]), &r) != nil || !hmac.Equal(r.Signature, key.sign(k, r.Users)) {
		return nil
	}
	return r.Users
}

// Record returns the annotation's value after a user's write. before is nil for a new KeySpace.
//
// The users whose edits are not applied yet remain authors. An administrator who adds a cell therefore does not
// unknowingly apply an object that was forbidden to the user who wrote it.
func (key Key) Record(before, after *v1alpha1.KeySpace, editor User) string {
	var users []User
	if before != nil && after.Annotations[Annotation] != TakeOver {
		if reflect.DeepEqual(inputs(before), inputs(after)) {
			return before.Annotations[Annotation]
		}
		if !applied(before) {
			users = slices.DeleteFunc(key.Authors(before), func(u User) bool { return u.UserName == editor.UserName })
		}
	}
	users = append(users, editor)
	text, _ := json.Marshal(record{users, key.sign(after, users)}) // Strings and bytes always encode.
	return string(text)
}

// applied is true if the current template has been applied for at least one cell.
func applied(k *v1alpha1.KeySpace) bool {
	c := meta.FindStatusCondition(k.Status.Conditions, v1alpha1.ConditionTemplateApplied)
	return c != nil && c.Status == metav1.ConditionTrue && c.ObservedGeneration == k.Generation &&
		slices.ContainsFunc(k.Spec.Cells, func(cell v1alpha1.Cell) bool { return cell.Origin != v1alpha1.CellExisting })
}

func (key Key) sign(k *v1alpha1.KeySpace, users []User) []byte {
	mac := hmac.New(sha256.New, key)
	_ = json.NewEncoder(mac).Encode([]any{users, inputs(k)}) // Decoded JSON always encodes, and a hash never fails.
	return mac.Sum(nil)
}

// inputs returns the fields that determine the rendered objects. Stored signatures depend on their encoding.
func inputs(k *v1alpha1.KeySpace) []any {
	if k.Spec.Template == nil {
		return nil
	}
	fields := []any{k.Namespace, k.Name, k.Spec.Template.Counters}
	for _, object := range k.Spec.Template.Objects {
		var manifest any
		_ = utiljson.Unmarshal(object.Raw, &manifest) // Rendering rejects an invalid manifest.
		fields = append(fields, manifest)
	}
	for _, cell := range k.Spec.Cells {
		if cell.Origin != v1alpha1.CellExisting {
			fields = append(fields, []any{cell.Name, cell.Home, cell.Values})
		}
	}
	return fields
}
