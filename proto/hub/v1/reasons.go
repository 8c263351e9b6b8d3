package hubv1

// ErrorDomain is the domain of the google.rpc.ErrorInfo in each error of Fleet and Recovery.
const ErrorDomain = "tripod.dev"

// Reasons of an ErrorInfo that are more specific than the error's code. docs/automation.md explains them.
// WORD_REFUSED means that an approval, rejection or action (a Word) would have no effect on the run.
const (
	ReasonSameOrder      = "SAME_ORDER"
	ReasonOtherRun       = "OTHER_RUN"
	ReasonNothingToDo    = "NOTHING_TO_DO"
	ReasonKeyReused      = "KEY_REUSED"
	ReasonWordRefused    = "WORD_REFUSED"
	ReasonOutcomeUnknown = "OUTCOME_UNKNOWN"
	ReasonRateLimited    = "RATE_LIMITED"
	ReasonTooManyWatches = "TOO_MANY_WATCHES"
	ReasonNoLeader       = "NO_LEADER"
)
