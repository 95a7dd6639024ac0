// Scenarios for exec, run, cp and port-forward. The task is on a worker, so streams are relayed.
import { mkdirSync, readFileSync, readlinkSync, symlinkSync } from 'node:fs'
import type { Exit } from '../../../cli/failure.ts'
import { runProcess } from './process.ts'
import { type CommandScenario, scenario } from './scenario.ts'

const CREATE = 'service create --name db --init --constraint node.hostname==h3 --update-monitor 0s'
/** Responds after the client has finished sending. */
const SERVER = 'exec nc -ll -p 7000 -e md5sum'
/** Starts the command in the arguments, and sends a file through the port that it prints. */
const THROUGH_PORT = `file=$1; shift; "$@" > "$file.out" & pid=$!
for i in $(seq 200); do grep -q Forwarding "$file.out" && break; sleep 0.1; done
busybox nc 127.0.0.1 "$(sed -n 's/.*127.0.0.1:\\([0-9]*\\).*/\\1/p' "$file.out")" < "$file"
kill $pid; md5sum < "$file"`

export const CONTAINERS: readonly CommandScenario[] = [
  scenario('exec', async c => {
    await c.skein([...CREATE.split(' '), 'skein/tools:1', 'sh', '-c', SERVER])
    const script = 'echo $A $(id -u) $PWD $(cat) "$@"'
    const flags = '-i -e A=b -u 7 -w /bin db.1 sh -c'.split(' ')
    await c.ok([...flags, script, 'sh', '-t=true'], /^b 7 \/bin piped -t=true$/m, {
      input: 'piped',
    })
    await c.fails(['db', '--', 'sh', '-c', 'echo no >&2; exit 42'], /^no\n$/, { exit: 42 as Exit })
    await c.ok('-i db head -n 1', /^y\n$/, { input: 'y\n'.repeat(10_000_000) })
    await c.fails('db.2 true', /no such slot: db\.2/)
    await c.fails('bd true', /did you mean db\?/)
  }),
  scenario('run', async c => {
    const script = 'echo $A $(id -u) $PWD $(cat) $(pidof nc)'
    const flags = '--rm -i -e A={{b}} -u 7 -w /bin --entrypoint sh db -c'.split(' ')
    await c.ok([...flags, script], /^\{\{b\}\} 7 \/bin piped$/m, { input: 'piped' })
    await c.fails('db nope', /nope failed: No such file/, { exit: 127 as Exit })
    await c.misused('nginx:1 true', /nginx:1 is not the name of a service[^]*docker run/)
    await c.misused('-p 80 db true', /--publish is not supported/)
  }),
  scenario('cp', async c => {
    mkdirSync(c.path('site'))
    c.file('site/index.html', 'hello')
    symlinkSync('/etc/passwd', c.path('site/link'))
    await c.ok(`${c.path('site')} db.1:/site`, /^$/)
    await c.ok(`db:/site ${c.path('copy')}`, /^$/)
    c.t.equal(readFileSync(c.path('copy/index.html'), 'utf8'), 'hello')
    c.t.equal(readlinkSync(c.path('copy/link')), '/etc/passwd')
    await c.fails(`db:/nope ${c.path('copy')}`, /no such file or directory: db\.1:\/nope/)
  }),
  scenario('port-forward', async c => {
    const file = c.file('payload', '0123456789'.repeat(300_000))
    const forward = c.cluster.command('port-forward', 'db', ':7000')
    const { stdout } = await runProcess(
      c.h1,
      ['sh', '-c', THROUGH_PORT, 'sh', file, ...forward],
      {},
    )
    c.t.match(stdout, /^([0-9a-f]{32}) +-\n\1 +-\n$/, 'the container received every byte')
    await c.follows('db.1 17000:7000', /Forwarding from 127\.0\.0\.1:17000 -> 7000/)
    // The command runs until it is interrupted, so it never exits with 0.
    c.successes++
    await c.misused('db 70000', /invalid port/)
    await c.skein('service rm db')
  }),
]
