# Reads compile commands, and prints a line "COST OBJECT" for each: its seconds on a core of 2 GHz, for time_left.awk.

# A unit of a unity build includes its sources by absolute paths. A file that isn't generated yet has no lines.
function lines_in(file,    line, count, parts) {
  while ((getline line <file) > 0) {
    if (line ~ /^#include "\/.*\.cc"/ && split(line, parts, "\"")) count += lines_in(parts[2])
    else ++count
  }
  close(file)
  return count
}

match($0, / -o [^ ]+ -c /) {
  object = substr($0, RSTART + 4, RLENGTH - 8)
  source = substr($0, RSTART + RLENGTH)
  gsub(/^['"]|['"]$/, "", source)
  lines_per_second = / -O[123s] / ? 130 : /clang/ ? 320 : 200
  for_headers = source ~ /\/empty\.cc$/ ? 0 : 3
  print for_headers + lines_in(source) / lines_per_second, object
}
