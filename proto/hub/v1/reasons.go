package hubv1

// ErrorDomain is the domain of the google.rpc.ErrorInfo in each error of Fleet and Recovery.
const ErrorDomain = "tripod.dev"

// Reasons of an ErrorInfo that say more than the error's code. docs/automation.md has their meaning.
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
