// Goal: the Docker API sockets stay open, and their files are not replaced, while the daemon
// restarts.
// Method: a Perl script opens the sockets and starts two daemons in turn, as systemd does.
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import t from 'tap'
import { inheritedSockets } from '../../../../daemon/api/docker/inherited-sockets.ts'
import { dockerSocketPath, nodeSocketPath } from '../../../../daemon/api/docker/listen.ts'
import { requestAt } from './fixture.ts'

/**
 * Imitates systemd and prints the PID of each process that it starts. Its arguments are two socket
 * paths and the command.
 */
const SYSTEMD = `use Socket; $| = 1; $^F = 9;
for my $fd (3, 4) {
  my $socket;
  socket($socket, PF_UNIX, SOCK_STREAM, 0) && bind($socket, sockaddr_un(shift)) && listen($socket, 9) or die $!;
  push @kept, $socket; fileno($socket) == $fd or die "not descriptor $fd";
}
for (1, 2) {
  my $pid = fork // die;
  if (!$pid) { $ENV{LISTEN_PID} = $$; $ENV{LISTEN_FDS} = 2; exec @ARGV or die $! }
  print "$pid\\n"; waitpid $pid, 0;
}`
const DAEMON = join(import.meta.dirname, 'behind-sockets.ts')

t.test('requests sent during a restart are served by the new daemon', async t => {
  const runDir = mkdtempSync(join(tmpdir(), 'skein-'))
  const paths = [dockerSocketPath(runDir), nodeSocketPath(runDir)] as const
  const program = [process.execPath, '--conditions=development', DAEMON, runDir]
  const systemd = spawn('perl', ['-e', SYSTEMD, ...paths, ...program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  let pid = 0
  t.teardown(async () => {
    systemd.kill()
    if (pid > 0) process.kill(pid)
    rmSync(runDir, { recursive: true })
  })
  const started = pids(systemd)
  pid = await started()
  const files = paths.map(path => statSync(path).ino)
  for (const path of paths)
    t.match(await requestAt(path, 'GET', '/_ping'), { status: 200, text: 'OK' })
  process.kill(pid)
  pid = await started()
  for (const path of paths)
    t.match(await requestAt(path, 'GET', '/_ping'), { status: 200, text: 'OK' })
  t.same(
    paths.map(path => statSync(path).ino),
    files,
  )
})

t.test('ignores file descriptors that were intended for another process', async t => {
  t.same(await inheritedSockets({}), new Map())
  t.same(await inheritedSockets({ LISTEN_PID: '1', LISTEN_FDS: '2' }), new Map())
})

function pids({ stdout }: ChildProcess): () => Promise<number> {
  if (!stdout) throw new Error('the child process has no stdout pipe')
  const lines = createInterface({ input: stdout })[Symbol.asyncIterator]()
  return async () => Number((await lines.next()).value)
}
