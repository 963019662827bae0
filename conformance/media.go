package conformance

import "slices"

// whipMediaChecks returns the WHIP checks that need a media connection.
func whipMediaChecks() []Check {
	return slices.Concat(
		whipTransportChecks(),
		whipICEChecks(),
		whipLifecycleChecks(),
		whipRestartMediaChecks(),
		whipRTPChecks(),
	)
}

// whepMediaChecks returns the WHEP checks that need a media connection.
func whepMediaChecks() []Check {
	return slices.Concat(
		whepLifecycleChecks(),
		whepPublisherChecks(),
		whepPlayChecks(),
	)
}
