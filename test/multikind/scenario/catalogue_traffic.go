package scenario

func gatewayRoutes() []Scenario {
	return []Scenario{
		{ID: "S104", Disaster: "An application behind [Traefik gateways](gateway-api.md) switches over",
			Passes: "The switchover waits until every gateway pod serves the new route.",
			variants: []variant{
				{"An operator shifts traffic between clusters", "No request fails."},
			},
			Proofs: []Proof{sometimes("TestS104GatewaysRouteTheAPI")}},
		{ID: "S105", Disaster: "A gateway pod freezes during a route change",
			Passes: "Tripod does not report the change as complete until that pod serves the new route.",
			variants: []variant{
				{"A standby cluster lacks its Gateway, listener or certificate", "`tripodctl preflight` fails and names what is missing."},
			},
			Proofs: []Proof{sometimes("TestS105BrokenGatewaysAreReported")}},
		{ID: "S106", Disaster: "The primary's center loses power together with its gateway",
			Passes: "The failover does not wait for the lost gateway.",
			variants: []variant{
				{"An agent and a gateway restart while the hub hangs", "The last route stays in effect."},
			},
			Proofs: []Proof{sometimes("TestS106RoutesSurviveACenterAndTheHub")}},
		{ID: "S220", Disaster: "A center loses power, and the survivors receive [twice their capacity](overload.md)",
			Passes: "Each request succeeds or is refused at once. A path is shed and a less important application stops, until the center returns.",
			variants: []variant{
				{"A release runs while the gateways refuse requests", "It succeeds."},
			},
			Proofs: []Proof{sometimes("TestS220TheSurvivorsCarryTheLoad")}},
		{ID: "S221", Disaster: "MariaDB and MySQL fail over while go-mysql reads their [change feed](change-feeds.md) from one address",
			Passes: "The consumer gets every acknowledged transfer, and none that a failover has discarded.",
			variants: []variant{
				{"An operator accepts a loss", "The consumer gets an error until the operator resumes the feed."},
			},
			Proofs: []Proof{sometimes("TestS221AMariaDBChangeFeedSurvivesFailovers"), sometimes("TestS221AMySQLChangeFeedSurvivesFailovers")}},
	}
}
