"""Prints the result of the step "count" as a sentence."""

import json
import os

with open(os.environ["COPPICE_INPUTS_FILE"]) as inputs:
    count = json.load(inputs)["count"]
print(f"{count['north']} of {count['zones']} zones are in the north")
