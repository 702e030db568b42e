# Fails if a log shows that a test runner has run no test, or has none with a wanted name.
/^test result: / { runners++; tests += $4 + $6 }
/^no case matches / { unmatched++ }
END { if (unmatched || runners && !tests) { print "A wanted test has not run. --list prints the names of a suite."; exit 1 } }
