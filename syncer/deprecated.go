package syncer

// Following reports whether the cursor has passed its snapshot.
//
// Deprecated: a Sink learns that from the end of the snapshot.
func (c Cursor) Following() bool { return c.phase == phaseFollowing }
