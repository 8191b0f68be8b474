"""Prints the tests of a run that stestr stored as a JSON list of [id, status]."""
import json
import sys

import subunit
import testtools

results = []
collector = testtools.StreamToDict(lambda test: results.append([test['id'], test['status']]))
stream = testtools.ExtendedToStreamDecorator(collector)
stream.startTestRun()
with open(sys.argv[1], 'rb') as file:
    subunit.ProtocolTestCase(file, passthrough=sys.stderr.buffer).run(stream)
stream.stopTestRun()
json.dump(results, sys.stdout)
