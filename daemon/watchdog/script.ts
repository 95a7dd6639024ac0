// The watchdog's program. It is a shell script, because a second Node.js process would use 40 MB.
import { LEASE_FILE } from '../../agent/standalone/lease-file.ts'
import { FENCE_GRACE_MS, FENCE_RECEIPT } from '../../services/data/fencing.ts'
import { NODE, REQUIRE_NODE } from './shell.ts'

const GRACE_S = FENCE_GRACE_MS / 1_000
/**
 * After this long, the script kills the processes itself, once a second. It still waits for the
 * engine, which restarts a killed container until it has received the request to stop it.
 */
const ENGINE_LIMIT_S = GRACE_S + 2

/** The engine sends the container's own stop signal, and suspends its restart policy. */
const STOP_WITH_ENGINE = `const [, socketPath, ...ids] = process.argv
for (const id of ids)
  http.request({ socketPath, method: "POST", path: "/containers/" + id + "/stop?t=${GRACE_S}" })
    .on("error", () => {}).end()`

/** Tells the leader for up to an hour. A new order frees the port for the daemon's transfers. */
const SERVE_RECEIPT = `const [, order] = process.argv, { FILE, HOST: host, PORT: port } = process.env
net.createServer(socket => socket.on("error", () => {}).end("${FENCE_RECEIPT}", () => socket.destroy()))
  .listen({ host, port })
setInterval(() => fs.readFileSync(FILE, "utf8").startsWith(order) || process.exit(), 100)
setTimeout(process.exit, 3600000)`

/**
 * The environment has the order FILE, this watchdog's TOKEN, the engine's SOCKET, the directory of
 * TASK_FILES, and the HOST and PORT for the receipt. The file has one line, `TOKEN STOP_AT ID…`,
 * with the time in centiseconds since boot. Standard input has a line once the process is in its
 * cgroup, and closes when the daemon exits. The script prints a line once it has found everything
 * that it needs. It runs as two processes, so that it survives the loss of either.
 */
export const WATCHDOG_SCRIPT = `exited= stopped= served=
trap '' PIPE
trap : HUP INT TERM
clock() { read -r now _ </proc/uptime; now=\${now%.*}\${now#*.}; }
pause() {
  if [ "$exited" ]; then sleep "$1"; elif timeout "$1" cat; then exited=1; fi
}
pids() { for id in $ids; do grep -lsF "$id" /proc/[0-9]*/cgroup; done | cut -d/ -f3; }
fence() {
  rm -f "$TASK_FILES"/*/${LEASE_FILE}
  ${NODE} -e '${STOP_WITH_ENGINE}' "$SOCKET" $ids &
  request=$! kill_at=$((now + ${ENGINE_LIMIT_S * 100}))
  while sleep 1; kill -0 $request; do
    clock
    [ "$now" -lt "$kill_at" ] && continue
    if grep -q "^$owner $stop_at " "$FILE"; then kill -KILL $(pids); else kill -KILL $request; fi
  done
  [ -e "$FILE" ] && kill -KILL $(pids)
  wait $request
}
enforce() {
  while read -r owner stop_at ids <"$FILE" && [ "$owner" = "$TOKEN" ]; do
    clock
    if [ "$now" -lt "$stop_at" ]; then
      pause $(((stop_at - now + 99) / 100))
    elif [ "$stopped" != "$stop_at" ] || [ "$(pids)" ]; then
      fence && stopped=$stop_at
    elif [ "$served" != "$stop_at" ]; then
      served=$stop_at
      ${NODE} -e '${SERVE_RECEIPT}' "$owner $stop_at " &
    elif [ "$exited" ]; then
      break
    else
      pause 2
    fi
  done
  return 0
}
read -r _
${REQUIRE_NODE}
[ -r "$FILE" ] && echo
exec >/dev/null
until (enforce); do sleep 1; done`
