include state.mk

.PHONY: test
first second:
	echo $@ >> $(STATE)/runs
edit:
	echo changed > source
test:
	go test -vet=off $(TEST_FLAGS) ./unit
test-long:
	LONG=1 go test -vet=off $(TEST_FLAGS) ./unit -run Long
test-selects-nothing:
	go test -vet=off $(TEST_FLAGS) ./unit -run Renamed
scenarios:
	go test -vet=off $(TEST_FLAGS) ./test/multikind/scenario -count 1 -run '^Test($(ONLY))$$'
qualify-down:
	touch $(STATE)/down
