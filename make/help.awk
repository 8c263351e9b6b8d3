# Prints the targets that the variable common names, and then the other targets by topic.
BEGIN { FS = ":.*## "; count = split(common, names, " "); for (i in names) isCommon[names[i]] = 1 }
/^##@ / { others = others "\n" substr($0, 5) "\n" }
/^[a-z-]+:.*## / {
	line[$1] = sprintf("  %-24s %s\n", $1, $2)
	if (!($1 in isCommon)) others = others line[$1]
}
END {
	print "Most people need these"
	for (i = 1; i <= count; i++) printf "%s", line[names[i]]
	printf "%s", others
}
