#!/bin/bash
# make_keepsake.sh COMMIT FOLDER OUT: runs an earlier release and archives its data for data_test.cc. It builds the
# release in FOLDER (build_release.sh), and writes OUT/words.tar.gz, OUT/cluster.tar.gz and OUT/topics.txt.
#
# Nodes 1 to 3 start the cluster, and topics are created and deleted. Node 4 joins the voters, and node 1 is removed
# from them. Each node takes snapshots, and in the end all are killed. data_test.cc expects these ports: brokers on
# 19090 + id, controllers on 19190 + id.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
commit=$1 folder=$2 out=$3
mkdir -p "$out"
out=$(cd "$out" && pwd)
"$here/build_release.sh" "$commit" "$folder" quorate
# write_words.cc isn't part of the release. Copy it over an example's source, so that the release's build compiles it.
cp "$here/write_words.cc" "$folder/examples/hello_quorum/hello_quorum.cc"
nice ninja -C "$folder/build/release" -j2 hello_quorum >&2
git -C "$folder" checkout -q -- examples
q=$folder/build/release/lib/cli/quorate
[ -x "$q" ] || q=$(find "$folder/build/release" -name quorate -type f -perm -u+x | head -1)

work=$(mktemp -d)
declare -A pids=()
trap 'kill -9 "${pids[@]}" 2>/dev/null || true; rm -rf "$work"' EXIT
pack() { tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mtime=@0 -cf - "${@:2}" | gzip -9n >"$out/$1"; }

"$(find "$folder/build/release" -name hello_quorum -type f -perm -u+x | head -1)" "$work/words"
pack words.tar.gz words

cluster=$("$q" storage random-uuid)
controllers=
for id in 1 2 3; do controllers+=${controllers:+,}$id@localhost:$((19190 + id)):$("$q" storage random-uuid); done
for id in 1 2 3 4; do
  cat >"$work/$id.properties" <<END
process.roles=broker,controller
node.id=$id
controller.quorum.bootstrap.servers=localhost:19191,localhost:19192,localhost:19193,localhost:19194
listeners=PLAINTEXT://localhost:$((19090 + id)),CONTROLLER://localhost:$((19190 + id))
controller.listener.names=CONTROLLER
log.dirs=$work/node-$id
metadata.log.segment.bytes=8388608
metadata.log.max.record.bytes.between.snapshots=4000
broker.heartbeat.interval.ms=200
broker.session.timeout.ms=2000
END
  if [ $id = 4 ]; then mode=(--no-initial-controllers); else mode=(--initial-controllers "$controllers"); fi
  "$q" storage format -c "$work/$id.properties" -t "$cluster" "${mode[@]}" >&2
  "$q" server "$work/$id.properties" >"$work/$id.log" 2>&1 &
  pids[$id]=$!
done
at=(--bootstrap-server "localhost:19092,localhost:19093")
until [ "$("$q" topics "${at[@]}" --create --topic first --partitions 3 --replication-factor 4 2>&1 | grep -c Created)" = 1 ]; do
  "$q" topics "${at[@]}" --delete --topic first >/dev/null 2>&1 || true
  sleep 0.3
done
for n in $(seq 40); do
  "$q" topics "${at[@]}" --create --topic "topic.$n" --partitions $((n % 4 + 1)) --replication-factor $((n % 3 + 1)) >&2
  [ $((n % 5)) != 0 ] || "$q" topics "${at[@]}" --delete --topic "topic.$n" >&2
done
"$q" metadata-quorum "${at[@]}" --command-config "$work/4.properties" add-controller >&2
"$q" metadata-quorum "${at[@]}" remove-controller --controller-id 1 \
  --controller-directory-id "$(sed -n 's/^directory.id=//p' "$work/node-1/meta.properties")" >&2
"$q" topics "${at[@]}" --create --topic last --replica-assignment 2:3:4,3:4:2 >&2
sleep 1
"$q" topics "${at[@]}" --describe >"$out/topics.txt"
kill -9 "${pids[@]}"
wait 2>/dev/null || true
pack cluster.tar.gz node-1 node-2 node-3 node-4
ls -l "$out" >&2
