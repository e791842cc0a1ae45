# Prints a running build's progress, and an estimate of the time that remains.
#
#   awk -v jobs=2 -v elapsed=SECONDS -f time_left.awk PLAN OUTPUT NINJA_LOG
#
# PLAN has a line "COST OBJECT" for each compilation, and OUTPUT is what ninja has printed so far. Counting steps would
# mislead, since some units take a hundred times as long as others. Costs are seconds on a reference machine, and the
# finished units show how this machine compares.

FILENAME == ARGV[1] { cost[$2] = $1 }
FILENAME == ARGV[2] && /^\[[0-9]+\/[0-9]+\]/ { step = $1; finished[$NF] = 1 }
FILENAME == ARGV[3] { seconds[$4] = ($2 - $1) / 1000 }

END {
  # The reference counts as a first sample, so that the first units don't swing the estimate.
  expected = taken = 60
  for (object in cost) {
    if (object in finished) {
      expected += cost[object]
      taken += seconds[object]
      spent += seconds[object]
    } else {
      open += cost[object]
      ++units
    }
  }
  left = (spent + open * taken / expected) / jobs - elapsed
  if (units == 0) print step, "linking"
  else if (left < 55) print step, "under a minute left"
  else printf "%s about %d min left\n", step, left / 60 + 0.5
}
