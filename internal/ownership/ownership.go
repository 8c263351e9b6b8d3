// Package ownership decides whose an object in a cluster is, and so what may become of
// it. It is pure: it reads no cluster and writes none. placement/DESIGN.md has the
// model.
package ownership

import (
	"fmt"

	"tripod.dev/tripod/hub/api/v1alpha1"
)

// Owner is whose an object is.
type Owner string

// Owners.
const (
	// Nobody: there is no such object.
	Nobody Owner = "nobody"
	// Tripod has made the object.
	Tripod Owner = "Tripod"
	// Adopted: the object was there before, and a person has let Tripod have it.
	Adopted Owner = "adopted"
	// SomebodyElse: never changed, and never deleted.
	SomebodyElse Owner = "somebody else"
)

// Order is what the hub wants of an object.
type Order string

// Orders.
const (
	// Place: the object is to be as its manifest says.
	Place Order = "place"
	// Bury: a committed tombstone names the object.
	Bury Order = "bury"
	// BuryWithData is Bury where a person asked that data be deleted, too.
	BuryWithData Order = "bury with data"
)

// Act is what the agent does.
type Act string

// Acts.
const (
	// Create makes the object, and fails if there is one by then.
	Create Act = "create"
	// Apply changes exactly the object that the facts are of. So does Adopt, which
	// marks it as adopted.
	Apply Act = "apply"
	Adopt Act = "adopt"
	// Refuse leaves the object alone and tells people whose it is.
	Refuse Act = "refuse"
	// Delete deletes exactly the object that the facts are of.
	Delete Act = "delete"
	// Leave carries a tombstone out by leaving the object where it is.
	Leave Act = "leave"
	// Done: there is nothing left to delete.
	Done Act = "done"
)

// Decision is what becomes of an object, and why, as the end of a sentence that
// begins with the object's name.
type Decision struct {
	Act Act
	Why string
}

// Fleet is what an object's mark says of the fleet that has applied it.
type Fleet int

// Fleets, seen from the agent that asks.
const (
	// FleetUnknown: released versions wrote no mark, and released hubs name none.
	FleetUnknown Fleet = iota
	FleetOurs
	FleetOther
)

// Permit is whom a person lets have the object.
type Permit int

// Permits.
const (
	PermitNobody Permit = iota
	PermitAnybody
	// PermitUs names our fleet.
	PermitUs
)

// Facts are what decides about an object that is there.
type Facts struct {
	// ManagedBy is the value of the label, and Written is true if Tripod has written
	// it: a copy of an object of Tripod's has the label, too.
	ManagedBy string
	Written   bool
	Fleet     Fleet
	Permit    Permit
	// Reserved: rights in whole clusters are never taken over.
	Reserved bool
	// Holder is who else has the object, in words.
	Holder string
	// Earlier is true of an object that somebody else has made, as far as that shows:
	// released versions took such objects over without asking.
	Earlier bool
	// HoldsData is true of a claim. Claims are those that would go with the object.
	HoldsData bool
	Claims    []string
	// Retention is what the object says itself, and RetentionBy where.
	Retention   v1alpha1.Retention
	RetentionBy string
}

// Owner is whose the object is. Nil facts are of an object that is not there.
func (f *Facts) Owner() Owner {
	switch {
	case f == nil:
		return Nobody
	case !f.Written || f.Fleet == FleetOther:
		return SomebodyElse
	case f.ManagedBy == v1alpha1.ManagedByTripod:
		return Tripod
	case f.ManagedBy == v1alpha1.ManagedByAdopted && f.Permit != PermitNobody:
		return Adopted
	}
	return SomebodyElse
}

// permitted tells whether a person lets us have what is somebody else's. What another
// fleet has is given to us by name only, so that two fleets never take turns.
func (f *Facts) permitted() bool {
	held := f.Written && f.Fleet == FleetOther
	return !f.Reserved && (f.Permit == PermitUs || f.Permit == PermitAnybody && !held)
}

// Decide is the whole model.
func Decide(order Order, f *Facts) Decision {
	owner := f.Owner()
	if order == Place {
		switch {
		case owner == Nobody:
			return Decision{Create, "is not there"}
		case owner != SomebodyElse:
			return Decision{Apply, "is " + string(owner) + "'s"}
		case f.permitted():
			return Decision{Adopt, "may be adopted"}
		}
		return Decision{Refuse, "already exists in the cluster, and is not managed by Tripod: " + f.Holder}
	}
	switch {
	case owner == Nobody:
		return Decision{Done, "is gone"}
	case owner == SomebodyElse:
		return Decision{Leave, "is not managed by Tripod (" + f.Holder + ")"}
	case f.Retention == v1alpha1.RetentionKeep:
		return Decision{Leave, "is marked to be kept (" + f.RetentionBy + ")"}
	case order == BuryWithData || f.Retention == v1alpha1.RetentionDelete:
		return Decision{Delete, "is to be deleted, even if it holds data"}
	case f.HoldsData:
		return Decision{Leave, "holds data"}
	case len(f.Claims) > 0:
		return Decision{Leave, fmt.Sprintf("is kept, because deleting it would also delete these PersistentVolumeClaims and their data: %s", some(f.Claims))}
	case owner == Adopted || f.Earlier:
		return Decision{Leave, "existed in the cluster before Tripod managed it"}
	}
	return Decision{Delete, "is Tripod's"}
}
