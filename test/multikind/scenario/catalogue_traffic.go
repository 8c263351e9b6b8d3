package scenario

func gatewayRoutes() []Scenario {
	return []Scenario{
		{ID: "S104", Disaster: "Traefik routes the ledger's API through a switchover, and then in every mode",
			Passes: "The run waits until every gateway pod serves the route. Weights, headers and cookies select the clusters, and a traffic shift fails " +
				"no request. Gateways forward at most once, and only with mutual TLS.",
			Proofs: []Proof{always("TestS104GatewaysRouteTheAPI")}},
		{ID: "S105", Disaster: "A gateway pod freezes; the standby's cluster lacks its Gateway, listener or certificate",
			Passes: "The route stays unproven until the pod serves it. Preflight fails and names what is missing.",
			Proofs: []Proof{sometimes("TestS105BrokenGatewaysAreReported")}},
		{ID: "S106", Disaster: "The active center of a gateway route loses power; later, the hub hangs while an agent and a gateway restart",
			Passes: "The failover does not wait for the lost gateway. Without the hub, the last route stays and is repaired.",
			Proofs: []Proof{sometimes("TestS106RoutesSurviveACenterAndTheHub")}},
	}
}
