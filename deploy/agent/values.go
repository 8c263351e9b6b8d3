package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	jsonpatch "github.com/evanphx/json-patch/v5"
	corev1 "k8s.io/api/core/v1"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"tripod.dev/tripod/hub/api/endpoint"
)

// Values are a person's changes to chart/values.yaml, as JSON or YAML decodes them.
// As in Helm, maps are merged, lists are replaced, and null removes a default.
type Values map[string]any

// typedValues gives each value of chart/values.yaml its type.
type typedValues struct {
	Cluster            string                        `json:"cluster"`
	Hub                []string                      `json:"hub"`
	HubAPI             []string                      `json:"hubAPI"`
	JoinToken          string                        `json:"joinToken"`
	PeerPort           uint16                        `json:"peerPort"`
	AutoNodePort       bool                          `json:"autoNodePort"`
	Registry           string                        `json:"registry"`
	Image              string                        `json:"image"`
	ImagePullSecrets   []corev1.LocalObjectReference `json:"imagePullSecrets"`
	Replicas           int16                         `json:"replicas"`
	LogLevel           slog.Level                    `json:"logLevel"`
	Without            []string                      `json:"without"`
	Direct             bool                          `json:"direct"`
	Proxy              string                        `json:"proxy"`
	Architectures      []string                      `json:"architectures"`
	NodeSelector       map[string]string             `json:"nodeSelector"`
	Tolerations        []corev1.Toleration           `json:"tolerations"`
	PodLabels          map[string]string             `json:"podLabels"`
	PodAnnotations     map[string]string             `json:"podAnnotations"`
	Resources          corev1.ResourceRequirements   `json:"resources"`
	PriorityClassName  string                        `json:"priorityClassName"`
	PriorityQuota      bool                          `json:"priorityQuota"`
	PodSecurityContext corev1.PodSecurityContext     `json:"podSecurityContext"`
	PodSecurity        string                        `json:"podSecurity"`
	NetworkPolicy      networkPolicyValues           `json:"networkPolicy"`
}

type networkPolicyValues struct {
	Enabled  bool           `json:"enabled"`
	Networks []netip.Prefix `json:"networks"`
}

const selectorLabel = "app.kubernetes.io/name"

var secondDocument = regexp.MustCompile(`(?ms)^\w.*^---.*^\w`)

// ParseValues reads a file of values, and refuses unknown names and wrong types.
func ParseValues(text []byte) (Values, error) {
	if secondDocument.Match(text) {
		return nil, errors.New("the values contain several YAML documents: remove the --- between them")
	}
	var values Values
	if err := yaml.UnmarshalStrict(text, &values); err != nil {
		return nil, fmt.Errorf("expected YAML lines of NAME: VALUE, indented with spaces: %w", err)
	}
	_, err := values.typed()
	return values, err
}

// With returns v changed by later. A null is kept, to remove a default in the end.
func (v Values) With(later Values) Values {
	merged := Values{}
	maps.Copy(merged, v)
	for name, value := range later {
		if inner, ok := value.(map[string]any); ok {
			before, _ := merged[name].(map[string]any)
			value = map[string]any(Values(before).With(inner))
		}
		merged[name] = value
	}
	return merged
}

// withDefaults returns every value of the chart.
func (v Values) withDefaults() (Values, error) {
	defaults, err := yaml.YAMLToJSON(DefaultValues)
	if err != nil {
		return nil, err
	}
	changes, err := json.Marshal(v.With(nil))
	if err != nil {
		return nil, err
	}
	merged, err := jsonpatch.MergePatch(defaults, changes)
	if err != nil {
		return nil, err
	}
	var all Values
	err = json.Unmarshal(merged, &all)
	return all, err
}

// typed decodes one value at a time, so that each error names its value.
func (v Values) typed() (typedValues, error) {
	var typed typedValues
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(v)) {
		text, err := json.Marshal(Values{name: v[name]})
		if err != nil {
			return typed, err
		}
		unknown, err := strictjson.UnmarshalStrict(text, &typed)
		if err = errors.Join(append(unknown, err)...); err != nil {
			errs = append(errs, fmt.Errorf("value %s is invalid: %w. `tripodctl agent-manifest --help` shows every value with an example", name, err))
		}
	}
	return typed, errors.Join(errs...)
}

// Validate reports everything that is wrong with v.
func (v Values) Validate() error {
	all, err := v.withDefaults()
	if err != nil {
		return err
	}
	t, err := all.typed()
	if err != nil {
		return err
	}
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if t.Replicas < 1 {
		bad("replicas is %d, but the agent needs at least one pod. Use 2, so that the agent survives the loss of a pod", t.Replicas)
	}
	if all["logLevel"] == nil {
		bad("logLevel is empty: use debug, info, warn or error")
	}
	if t.Image == "" && (t.Registry == "" || strings.Contains(t.Registry+"/", "//")) {
		bad("registry is %q, which is not an image registry path. Give HOST/PATH, as in registry.example.test/tripod", t.Registry)
	}
	if t.Direct && slices.Contains(t.Without, "gateway") {
		bad("the access mode Direct, in which the hub connects directly to the cluster's API server, requires the agent's \"gateway\" feature. " +
			"Enable that feature, or do not use mode Direct")
	}
	for _, feature := range t.Without {
		if !slices.Contains(Features, feature) {
			bad("the agent has no feature %q to leave out. The features are %s", feature, strings.Join(Features, ", "))
		}
	}
	if !slices.Contains([]string{"", "privileged", "baseline", "restricted"}, t.PodSecurity) {
		bad("podSecurity is %q, which is not a Pod Security level. Use restricted, baseline or privileged", t.PodSecurity)
	}
	if _, set := t.PodLabels[selectorLabel]; set {
		bad("podLabels has the label %s, which selects the agent's pods. Remove that label", selectorLabel)
	}
	for name, limit := range t.Resources.Limits {
		if request := t.Resources.Requests[name]; request.Cmp(limit) > 0 {
			bad("resources.requests.%s is %v, over the limit of %v: raise resources.limits.%[1]s", name, &request, &limit)
		}
	}
	_, err = endpoint.ParseProxy(t.Proxy)
	return errors.Join(append(errs, err)...)
}
