package apiserver

import (
	"errors"
	"fmt"
	"net/http"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apiextensions "k8s.io/apiextensions-apiserver/pkg/apiserver"
	"k8s.io/apimachinery/pkg/runtime"
	genericfilters "k8s.io/apiserver/pkg/endpoints/filters"
	genericapiserver "k8s.io/apiserver/pkg/server"
	"k8s.io/apiserver/pkg/server/healthz"
	"k8s.io/apiserver/pkg/util/notfoundhandler"
	"k8s.io/apiserver/pkg/util/webhook"
	"k8s.io/client-go/kubernetes"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	aggregator "k8s.io/kube-aggregator/pkg/apiserver"
	aggregatorscheme "k8s.io/kube-aggregator/pkg/apiserver/scheme"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	controlplaneapiserver "k8s.io/kubernetes/pkg/controlplane/apiserver"
	"k8s.io/kubernetes/pkg/controlplane/apiserver/options"
	generatedopenapi "k8s.io/kubernetes/pkg/generated/openapi"
	flowcontrolrest "k8s.io/kubernetes/pkg/registry/flowcontrol/rest"
	rbacrest "k8s.io/kubernetes/pkg/registry/rbac/rest"

	"tripod.dev/tripod/hub/apiserver/direct"
	"tripod.dev/tripod/hub/apiserver/filters"
	"tripod.dev/tripod/hub/apiserver/templates"
)

// chain holds the configurations of the three servers that delegate to each
// other: the aggregator (discovery and OpenAPI of all), the built-in kinds, and
// the custom resources.
type chain struct {
	aggregator   *aggregator.Config
	controlPlane *controlplaneapiserver.Config
	extensions   *apiextensions.Config
	people       *filters.Authenticator
	allowed      *filters.AuthorizationCache
	access       *Access
	statuses     *direct.Statuses
	feeds        *direct.Feeds
}

// newChain opens no connection to the store.
func newChain(o options.CompletedOptions, config Config, tokens *tokenGetter) (*chain, error) {
	hooks, box := config.Hooks, config.Encryption
	generic, informers, factory, err := controlplaneapiserver.BuildGenericConfig(
		o,
		[]*runtime.Scheme{legacyscheme.Scheme, apiextensions.Scheme, aggregatorscheme.Scheme},
		templates.ServedResources(),
		generatedopenapi.GetOpenAPIDefinitions,
	)
	if err != nil {
		return nil, fmt.Errorf("cannot build the API server's configuration: %w", err)
	}
	// These two end the process when they fail; startup runs them patiently.
	generic.DisabledPostStartHooks.Insert(rbacrest.PostStartHookName, flowcontrolrest.PostStartHookName)
	// It tells when tokens in Secrets were last used; the hub makes none.
	generic.DisabledPostStartHooks.Insert("start-legacy-token-tracking-controller")
	generic.EffectiveVersion = stampVersion(generic.EffectiveVersion)
	install(generic, hooks)
	if config.Audit.Log != nil {
		generic.AuditBackend = withLog(config.Audit.Log, generic.AuditBackend)
	}
	if tokens.client, err = coreclient.NewForConfig(generic.LoopbackClientConfig); err != nil {
		return nil, fmt.Errorf("cannot create the client that validates tokens: %w", err)
	}
	who := filters.Authenticate(generic, tokens.secretLister)
	access := &Access{rbac: generic.Authorization.Authorizer, rights: informers.Rbac().V1(), namespaces: informers.Core().V1().Namespaces().Lister()}
	rights := filters.NewAuthorizationCache(withRules(access.rbac, hooks.Rules))
	if err := errors.Join(rights.Follow(informers), templates.HideServiceWebhooks(informers)); err != nil {
		return nil, err
	}
	generic.Authorization.Authorizer = rights
	if box != nil {
		// As upstream does with a file of its options, but what is in force is known:
		// upstream looks once a minute whether the file has changed.
		generic.ResourceTransformers = box.Transformers()
		generic.RESTOptionsGetter = o.Etcd.CreateRESTOptionsGetter(factory, box.Transformers())
		generic.HealthzChecks, generic.ReadyzChecks = append(generic.HealthzChecks, box.Transformers()), append(generic.ReadyzChecks, box.Transformers())
	}
	generic.RESTOptionsGetter = direct.PromptLists{RESTOptionsGetter: direct.AlignedCaches{RESTOptionsGetter: generic.RESTOptionsGetter}}

	resolver := webhook.NewDefaultServiceResolver()
	controlPlane, initializers, err := controlplaneapiserver.CreateConfig(o, generic, informers, factory, resolver, nil)
	if err != nil {
		return nil, fmt.Errorf("cannot configure the control plane: %w", err)
	}
	authResolver := webhook.NewDefaultAuthenticationInfoResolverWrapper(
		controlPlane.ProxyTransport, generic.EgressSelector, generic.LoopbackClientConfig, generic.TracerProvider)
	// With more than one master, upstream establishes a CRD five seconds late,
	// so that all masters know it first. Here that would delay every start; a
	// member that lags by a watch event answers 404 meanwhile.
	const masters = 1
	extensions, err := controlplaneapiserver.CreateAPIExtensionsConfig(
		*generic, controlPlane.VersionedInformers, initializers, o, masters, resolver, authResolver)
	if err != nil {
		return nil, fmt.Errorf("cannot configure custom resources: %w", err)
	}
	aggregator, err := controlplaneapiserver.CreateAggregatorConfig(
		*generic, o, controlPlane.VersionedInformers, resolver, controlPlane.ProxyTransport, nil, initializers)
	if err != nil {
		return nil, fmt.Errorf("cannot configure the aggregator: %w", err)
	}
	aggregator.ExtraConfig.DisableRemoteAvailableConditionController = true
	lead(aggregator.GenericConfig, hooks)
	own := extensions.ExtraConfig.CRDRESTOptionsGetter
	extensions.ExtraConfig.CRDRESTOptionsGetter = direct.SeldomWatched{RESTOptionsGetter: direct.AlignedCaches{RESTOptionsGetter: own}}
	statuses := direct.NewStatuses(own, generic)
	return &chain{aggregator: aggregator, controlPlane: controlPlane, extensions: extensions, people: who, allowed: rights,
		access: access, statuses: statuses, feeds: direct.NewFeeds(own)}, nil
}

// install puts the hooks into what the three servers share.
func install(generic *genericapiserver.Config, hooks Hooks) {
	if hooks.RequestInfo != nil {
		generic.RequestInfoResolver = hooks.RequestInfo(genericapiserver.NewRequestInfoResolver(generic))
	}
	if hooks.LongRunning != nil {
		generic.LongRunningFunc = hooks.LongRunning(generic.LongRunningFunc)
	}
}

// lead puts the hooks' handlers into the front's chain, the only one that is run.
func lead(front *genericapiserver.RecommendedConfig, hooks Hooks) {
	front.LoopbackClientConfig = templates.HidingAPIServices(front.LoopbackClientConfig)
	if hooks.Handler == nil {
		hooks.Handler = func(api http.Handler) http.Handler { return api }
	}
	build := front.BuildHandlerChainFunc
	front.BuildHandlerChainFunc = func(api http.Handler, c *genericapiserver.Config) http.Handler {
		served := hooks.Handler(filters.NewWriteGate(api, c))
		handler := filters.Around(build(served, untraced(c)), served, hooks.Passes, c)
		if hooks.Front != nil {
			handler = hooks.Front(handler)
		}
		return handler
	}
}

// create makes the storages, which begin to read from the store.
func (c *chain) create(hooks Hooks, own *startup) (*aggregator.APIAggregator, error) {
	aggregatorConfig, extensionsConfig, controlPlaneConfig := c.aggregator.Complete(), c.extensions.Complete(), c.controlPlane.Complete()

	notFound := notfoundhandler.New(c.controlPlane.Generic.Serializer, genericfilters.NoMuxAndDiscoveryIncompleteKey)
	extensions, err := extensionsConfig.New(genericapiserver.NewEmptyDelegateWithCustomHandler(notFound))
	if err != nil {
		return nil, fmt.Errorf("cannot create the server of custom resources: %w", err)
	}
	native, err := controlPlaneConfig.New("tripod-hub", extensions.GenericAPIServer)
	if err != nil {
		return nil, fmt.Errorf("cannot create the server of built-in kinds: %w", err)
	}
	client, err := kubernetes.NewForConfig(c.controlPlane.Generic.LoopbackClientConfig)
	if err != nil {
		return nil, fmt.Errorf("cannot create the loopback client: %w", err)
	}
	providers, err := templates.StorageProviders(&controlPlaneConfig, client.Discovery())
	if err != nil {
		return nil, fmt.Errorf("cannot set up the storage of the built-in kinds: %w", err)
	}
	if err := native.InstallAPIs(providers...); err != nil {
		return nil, fmt.Errorf("cannot install the built-in kinds: %w", err)
	}
	crdsServed := c.extensions.GenericConfig.MergedResourceConfig.ResourceEnabled(
		apiextensionsv1.SchemeGroupVersion.WithResource("customresourcedefinitions"))
	front, err := controlplaneapiserver.CreateAggregatorServer(aggregatorConfig, native.GenericAPIServer,
		extensions.Informers.Apiextensions().V1().CustomResourceDefinitions(), crdsServed, templates.GroupPriorities())
	if err != nil {
		return nil, fmt.Errorf("cannot create the aggregator: %w", err)
	}
	flowControl := flowcontrolrest.RESTStorageProvider{InformerFactory: controlPlaneConfig.Generic.SharedInformerFactory}
	if _, own.flowControl, err = flowControl.PostStartHook(); err != nil {
		return nil, fmt.Errorf("cannot prepare flow control: %w", err)
	}
	own.crds = extensions.Informers.Apiextensions().V1().CustomResourceDefinitions().Lister()
	if err := own.addTo(front.GenericAPIServer); err != nil {
		return nil, err
	}
	for name, check := range hooks.Ready {
		if err := front.GenericAPIServer.AddReadyzChecks(healthz.NamedCheck(name, check)); err != nil {
			return nil, fmt.Errorf("cannot add readiness check %q: %w", name, err)
		}
	}
	return front, nil
}
