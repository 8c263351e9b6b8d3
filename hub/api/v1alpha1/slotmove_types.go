package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// ActionMoveSlots moves slots, with their rows, between the cells of a KeySpace.
const ActionMoveSlots Action = "MoveSlots"

// RunMoving means that a run is moving slots. Its status.slotMoves has the phase of each move.
const RunMoving RunPhase = "Moving"

// SlotMoves is the request of a run with the action MoveSlots.
type SlotMoves struct {
	// KeySpace is the name of a KeySpace in the namespace of the run's application.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	KeySpace string `json:"keySpace"`
	// Moves are executed one after another. If one is rolled back, the run ends, and the earlier ones stay in effect.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=128
	// +listType=atomic
	Moves []SlotMove `json:"moves"`
}

// SlotMove transfers slots from one cell to another.
type SlotMove struct {
	// Slots lists slots and ranges, such as "300-399,512".
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=1024
	Slots string `json:"slots"`
	// From is the cell that owns the slots before the move.
	// +kubebuilder:validation:MaxLength=40
	From string `json:"from"`
	// To is the cell that owns them afterwards.
	// +kubebuilder:validation:MaxLength=40
	To string `json:"to"`
}

// SlotMovePhase is the progress of a move.
type SlotMovePhase string

// Phases of a move. It can be rolled back until Opening is committed.
const (
	SlotsPending SlotMovePhase = "Pending"
	// SlotsChecking means that the schemas and settings of both databases are being compared.
	SlotsChecking SlotMovePhase = "Checking"
	// SlotsPreparing means that the target is deleting outdated rows of the slots, which an earlier move has left.
	SlotsPreparing SlotMovePhase = "Preparing"
	SlotsCopying   SlotMovePhase = "Copying"
	SlotsComparing SlotMovePhase = "Comparing"
	// SlotsFollowing means that the copy is verified, and the move is waiting for approvals or for a low replication lag.
	SlotsFollowing SlotMovePhase = "Following"
	SlotsClosing   SlotMovePhase = "Closing"
	SlotsOpening   SlotMovePhase = "Opening"
	SlotsMoved     SlotMovePhase = "Moved"
	SlotsReturning SlotMovePhase = "Returning"
	SlotsReturned  SlotMovePhase = "Returned"
)

// SlotMoveStatus is the state of one move.
type SlotMoveStatus struct {
	SlotMove `json:",inline"`

	// Run is the RecoveryRun that requested the move.
	Run string `json:"run,omitempty"`
	// RunUID distinguishes that run from later runs of the same name.
	RunUID types.UID `json:"runUID,omitempty"`
	// Index is the move's position in the run's list of moves.
	Index int32 `json:"index,omitempty"`
	// Phase is Pending, Checking, Preparing, Copying, Comparing, Following, Closing, Opening or Moved, and in a rollback
	// Returning or Returned. Writes to the slots are blocked from Closing until Moved or Returned.
	Phase SlotMovePhase `json:"phase,omitempty"`
	// Reason is a CamelCase identifier that explains why the move is waiting or was rolled back.
	Reason string `json:"reason,omitempty"`
	// Message says what the move is waiting for, or why it was rolled back.
	Message string `json:"message,omitempty"`
	// Attempt counts the copies that were started. A change of either cell's primary restarts the copy.
	Attempt int32 `json:"attempt,omitempty"`
	// Epoch is the KeySpace's epoch at the start of this attempt. It names the publication and the subscription.
	Epoch int64 `json:"epoch,omitempty"`
	// SourceEpoch is the epoch of the source's Dataset at the start of this attempt.
	SourceEpoch int64 `json:"sourceEpoch,omitempty"`
	// TargetEpoch is the epoch of the target's Dataset at the start of this attempt.
	TargetEpoch int64 `json:"targetEpoch,omitempty"`
	// Rows is the number of rows to move. It is an estimate until the comparison has counted them.
	Rows int64 `json:"rows,omitempty"`
	// CopiedRows estimates how many rows the target has received.
	CopiedRows int64 `json:"copiedRows,omitempty"`
	// LagBytes is the amount of the source's WAL that the target has not confirmed.
	LagBytes int64 `json:"lagBytes,omitempty"`
	// Digest is the checksum of the rows that was equal in both cells.
	Digest string `json:"digest,omitempty"`
	// SourcePosition is the WAL position of the close, which every replica of the source has.
	SourcePosition string `json:"sourcePosition,omitempty"`
	// TargetPosition is the WAL position after the last copied write, which every replica of the target has.
	TargetPosition string `json:"targetPosition,omitempty"`
	// Since is when the phase began.
	Since *metav1.MicroTime `json:"since,omitempty"`
	// ClosedAt is when the hub decided to block writes to the slots.
	ClosedAt *metav1.MicroTime `json:"closedAt,omitempty"`
	// OpenedAt is when a cell confirmed that it accepts them again.
	OpenedAt *metav1.MicroTime `json:"openedAt,omitempty"`
}

// SlotCleanup records that a cell has rows of slots that it does not own.
type SlotCleanup struct {
	// Cell has the rows.
	Cell string `json:"cell"`
	// Slots are the slots of the rows.
	Slots string `json:"slots"`
	// Epoch is the KeySpace's epoch at which the rows became obsolete.
	Epoch int64 `json:"epoch,omitempty"`
	// After is the earliest time at which the hub deletes the rows.
	After metav1.Time `json:"after"`
	// Message says why the deletion has failed.
	Message string `json:"message,omitempty"`
}
