package terminal

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/streaming/pkg/httpstream"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// wayKubelet is the kubelet's own API through nodes/proxy. It runs commands in any pod of the
// node, and no rule can allow it.
const wayKubelet v1alpha1.TerminalWay = "Kubelet"

// mostRequestBytes bounds a URL or a debug container, which a TerminalSession keeps.
const mostRequestBytes = 16 << 10

// kubeletReads are the paths of a kubelet that only report.
var kubeletReads = []string{"metrics", "stats", "healthz", "configz", "pods", "logs"}

// wayOf says whether a request leads into a pod. An upgraded connection of unknown purpose counts as
// one, so that a new subresource or an aggregated API is no way round.
func wayOf(r *http.Request, info *request.RequestInfo) (v1alpha1.TerminalWay, bool) {
	upgrade := httpstream.IsUpgradeRequest(r)
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	proxies := info.Subresource == "proxy" || info.Verb == "proxy"
	pods := info.APIGroup == "" && info.Resource == "pods"
	switch {
	case proxies && info.APIGroup == "" && info.Resource == "nodes":
		reports := info.Subresource == "proxy" && len(info.Parts) > 3 && slices.Contains(kubeletReads, info.Parts[3])
		return wayKubelet, upgrade || !reads || !reports || strings.Contains(r.URL.Path, "%")
	case proxies:
		return v1alpha1.WayTunnel, upgrade || !reads
	case pods && info.Subresource == "exec":
		return v1alpha1.WayExec, true
	case pods && info.Subresource == "attach":
		return v1alpha1.WayAttach, true
	case pods && info.Subresource == "ephemeralcontainers":
		return v1alpha1.WayDebug, !reads
	case pods && info.Subresource == "log", info.Verb == "watch" && info.Subresource == "":
		return "", false
	}
	return v1alpha1.WayTunnel, upgrade
}

// readRequest fills in what is asked for. It rewrites r to say exactly that, as writeDebugger does
// later, so that the cluster cannot read another request than the policy has judged.
func readRequest(r *http.Request, info *request.RequestInfo, spec *v1alpha1.TerminalSessionSpec) error {
	if size := len(r.URL.RequestURI()); size > mostRequestBytes {
		return apierrors.NewBadRequest(fmt.Sprintf("the command line takes %d bytes in the URL, but the limit under a terminal policy is %d: shorten the command",
			size, mostRequestBytes))
	}
	spec.Namespace = info.Namespace
	if info.APIGroup == "" && info.Resource == "pods" {
		// The proxy's name is SCHEME:POD:PORT or POD:PORT.
		names := strings.Split(info.Name, ":")
		spec.Pod = names[max(len(names)-2, 0)]
	}
	switch spec.Way {
	case wayKubelet:
		return forbidden("this kubelet request is refused, because a TerminalPolicy restricts shell access in cluster %s. "+
			"Through nodes/proxy you may only read the paths %s. To run a command, use kubectl exec",
			spec.Cluster, strings.Join(kubeletReads, ", "))
	case v1alpha1.WayDebug:
		return readDebugger(r, spec)
	case v1alpha1.WayTunnel:
		spec.Path = r.Method + " " + r.URL.RequestURI()
		return nil
	}
	if err := readOptions(r.URL, spec); err != nil {
		return err
	}
	return offerReadable(r.Header)
}

func readOptions(u *url.URL, spec *v1alpha1.TerminalSessionSpec) error {
	given, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return apierrors.NewBadRequest("the query cannot be read: " + err.Error())
	}
	judged := url.Values{}
	for _, name := range []string{"stdin", "stdout", "stderr", "tty"} {
		values, on := given[name], false
		if _ = runtime.Convert_Slice_string_To_bool(&values, &on, nil); on { // it never fails
			judged.Set(name, "true")
		}
	}
	spec.Input, spec.TTY = judged.Has("stdin"), judged.Has("tty")
	if spec.Container = given.Get("container"); spec.Container != "" {
		judged.Set("container", spec.Container)
	}
	if spec.Way == v1alpha1.WayExec {
		spec.Command, judged["command"] = given["command"], given["command"]
		if len(spec.Command) == 0 || strings.ToValidUTF8(strings.Join(spec.Command, " "), "") != strings.Join(spec.Command, " ") {
			return apierrors.NewBadRequest("a terminal policy applies to this cluster, so exec needs a command that is valid UTF-8")
		}
	}
	u.RawQuery = judged.Encode()
	return nil
}

// debugPatch is what kubectl debug sends.
type debugPatch struct {
	Spec struct {
		Containers []corev1.EphemeralContainer `json:"ephemeralContainers"`
	} `json:"spec"`
}

// readDebugger takes the patch that kubectl debug sends, and no other form of the same change.
func readDebugger(r *http.Request, spec *v1alpha1.TerminalSessionSpec) error {
	var patch debugPatch
	media, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	body, err := io.ReadAll(io.LimitReader(r.Body, mostRequestBytes+1))
	if err != nil || r.Method != http.MethodPatch || media != string(types.StrategicMergePatchType) || len(body) > mostRequestBytes ||
		utiljson.Unmarshal(body, &patch) != nil || len(patch.Spec.Containers) != 1 || r.URL.Query().Has("dryRun") {
		return forbidden("a TerminalPolicy applies to this cluster, so add ephemeral containers with kubectl debug. "+
			"Other clients must send one container per request, without dry run, in a strategic merge patch of at most %d bytes", mostRequestBytes)
	}
	container := patch.Spec.Containers[0]
	spec.Container, spec.Image, spec.Command = container.Name, container.Image, slices.Concat(container.Command, container.Args)
	spec.Input, spec.TTY = container.Stdin, container.TTY
	container.Name = ""
	nameless, _ := json.Marshal(container)
	spec.Debugger = string(nameless)
	return nil
}

// sessionVariable is in the environment of each ephemeral container that a session adds.
const sessionVariable = "TRIPOD_TERMINAL_SESSION"

// writeDebugger makes the patch anew from a session. A patch that repeats a container of the pod
// would succeed, and so make another person's container this person's own. With the session's name
// in it such a patch is a change, which Kubernetes refuses.
func writeDebugger(r *http.Request, session *v1alpha1.TerminalSession) {
	var container corev1.EphemeralContainer
	_ = json.Unmarshal([]byte(session.Spec.Debugger), &container) // readDebugger has encoded it
	container.Name = session.Spec.Container
	container.Env = append(slices.DeleteFunc(container.Env, func(v corev1.EnvVar) bool { return v.Name == sessionVariable }),
		corev1.EnvVar{Name: sessionVariable, Value: session.Name})
	var patch debugPatch
	patch.Spec.Containers = []corev1.EphemeralContainer{container}
	body, _ := json.Marshal(patch) // it was decoded from JSON
	r.Body, r.ContentLength, r.TransferEncoding = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
}
