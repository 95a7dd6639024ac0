// Goal: the next steps suggested after an error match the error's actual cause.
// Method: run commands against a fake daemon that returns errors, and call the advice functions.
import t from 'tap'
import { Exit, failureText, toFailure } from '../../cli/failure.ts'
import { install } from '../../cli/remote/install.ts'
import { sshTo } from '../../cli/remote/shell.ts'
import { startAdvice } from '../../cli/systemd-unit.ts'
import { nextSteps } from '../../cli/wait/run.ts'
import { type InitOf, make } from '../../proto/codec.ts'
import { TaskState, v1 } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { unusedContext } from '../support/built-commands.ts'
import { started } from './started.ts'

t.test('a failed join gives advice for a host that is not in a cluster yet', async t => {
  const { daemon, skein } = await started(t)
  const join = () => skein('swarm', 'join', '--token', 'x', '10.0.0.1')
  daemon.failing.set('join', new StatusError('PermissionDenied', 'the join token was rejected'))
  t.same(await join(), { code: 1, stdout: '', stderr: 'Error: the join token was rejected\n' })
  daemon.failing.set('join', new StatusError('Unavailable', 'cannot reach a manager'))
  const { code, stderr } = await join()
  t.equal(code, 1)
  t.match(stderr, /firewalls .*2377\/tcp/)
})

t.test('info prints the node even if the cluster query fails', async t => {
  const { daemon, skein } = await started(t)
  daemon.localInfo = { state: 'active', nodeId: 'n1' }
  daemon.failing.set('listNodes', new StatusError('DeadlineExceeded', 'no leader'))
  t.match(await skein('info'), { code: 1, stdout: /NodeID: +n1/, stderr: /^Error: / })
  const { stdout } = await skein('info', '--format', 'json')
  t.has(JSON.parse(stdout), { NodeID: 'n1', Cluster: null })
})

t.test('a stopped daemon is started through systemd where a unit manages it', async t => {
  const advice = (socket: string, ...files: string[]) =>
    startAdvice(socket, path => files.includes(path))[0]
  const [socket, unit] = ['/run/skein/control.sock', '/lib/systemd/system/skein.service']
  t.match(advice(socket, '/run/systemd/system', unit), /systemctl start skein$/)
  t.match(advice(socket, '/run/systemd/system', unit, '/run/skein/skein.sock'), /has started it/)
  t.match(advice(socket, '/run/systemd/system'), /skein daemon$/, 'without a unit')
  t.match(advice(socket, unit), /skein daemon$/, 'without systemd')
  t.match(advice('/tmp/s', '/run/systemd/system', unit), /skein daemon$/, 'for a custom socket')
})

t.test('logs are suggested only for a task that had a container', async t => {
  const first = (status: InitOf<typeof v1.TaskStatus>) =>
    nextSteps('web', Exit.PAUSED, make(v1.Task, { serviceName: 'web', slot: 1, status }))[0]
  t.equal(first({ state: TaskState.FAILED, reason: 'exit' }), 'skein logs web.1')
  t.match(first({ state: TaskState.REJECTED, reason: 'image' }), /^check the image name/)
  const status = { state: TaskState.REJECTED, reason: 'image' }
  const lost = make(v1.Task, { status, spec: { container: { imageId: 'sha256:built' } } })
  t.match(nextSteps('web', Exit.PAUSED, lost)[0], /^(?!.*login).*run: skein deploy$/)
  t.equal(first({ state: TaskState.REJECTED, reason: 'mount' }), 'skein service ps web')
})

t.test('a rollback is suggested only if there is an earlier revision', async t => {
  const steps = (undo?: string) => nextSteps('web', Exit.PAUSED, undefined, undo).join('\n')
  t.match(steps('skein service rollback web'), 'service rollback')
  t.notMatch(steps(), 'service rollback')
})

t.test('a failed installation reports the host instead of the shell script', async t => {
  const context = {
    ...unusedContext(),
    version: '1.3.0',
    showProgram: (_: string, args: readonly string[]) => Promise.reject(new Error(args.join(' '))),
  }
  const source = { kind: 'deb', path: 'a.deb', architecture: 'amd64', depends: [] } as const
  const error = await install(context, sshTo('ssh', 'root@h4'), source).catch(toFailure)
  const text = failureText(toFailure(error))
  t.match(text, /^Error: failed to install Skein 1.3.0 on root@h4\n/)
  t.notMatch(text, /shift|mkdir/)
})
