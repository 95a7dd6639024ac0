// The lab's CLI. Run it with `npm run lab -- COMMAND`, for example `up 3`, `exec h1 docker ps`,
// `kill h2`, `start h2` or `down`.
import { spawn } from 'node:child_process'
import { constants } from 'node:os'
import { basename } from 'node:path'
import { Command, InvalidArgumentError, Option } from 'commander'
import { ENGINES, engineNames } from './engine-build.ts'
import { LabError, messageOf } from './errors.ts'
import type { Host } from './host.ts'
import { Lab, type LabStatus } from './lab.ts'
import { DEFAULT_LAB } from './layout.ts'
import { Machine } from './vm/machine.ts'

const print = (line: string): void => void process.stdout.write(`${line}\n`)

function program(): Command {
  const root = new Command('lab')
    .description(
      'simulate hosts as network namespaces or virtual machines, each with a Docker Engine',
    )
    .enablePositionalOptions()
  const command = (usage: string, description: string): Command =>
    root
      .command(usage)
      .description(description)
      .option('--name <lab>', 'name of the lab', DEFAULT_LAB)

  command('up', 'create a lab with N hosts and an external client, hx')
    .argument('<n>', 'number of hosts', parseCount)
    .option(
      '--no-live-restore',
      'stop containers when their engine stops (required by Docker Swarm)',
    )
    .option(
      '--engine <major>',
      `engine version: ${ENGINES.join(', ')}, or a list such as 20,28,29`,
      engineNames,
      ['own'],
    )
    .addOption(new Option('--vm', 'use Debian 13 virtual machines as hosts').conflicts('engine'))
    .option('--no-images', 'do not load the test images')
    .option('--subnet <a.b.c>', "first three octets of the hosts' /24 subnet")
    .action(async (hosts: number, { name, liveRestore, engine, images, subnet, vm }) => {
      const started = performance.now()
      const lab = await Lab.up({ hosts, name, liveRestore, engine, images, subnet, vm, log: print })
      print(`lab ${lab.name} is up after ${((performance.now() - started) / 1000).toFixed(1)} s`)
    })
  command('down', 'stop the lab and remove everything it created').action(async ({ name }) => {
    await (await Lab.attach(name)).down()
  })
  command('status', 'show the status of the hosts')
    .option('--json', 'print the status as JSON')
    .action(async ({ name, json }) => {
      const status = await (await Lab.attach(name)).status()
      print(json ? JSON.stringify(status, undefined, 2) : table(status))
    })
  command('exec', 'run a command on a host')
    .argument('<host>')
    .argument('<command...>')
    .passThroughOptions()
    .action(async (host: string, argv: string[], { name }) => {
      process.exitCode = await execute((await Lab.attach(name)).member(host), argv)
    })
  command('kill', 'simulate a power failure: disconnect a host and kill all its processes')
    .argument('<host>')
    .action(async (host: string, { name }) => (await Lab.attach(name)).member(host).kill())
  command('start', 'power a host on again')
    .argument('<host>')
    .action(async (host: string, { name }) => (await Lab.attach(name)).member(host).start())
  command('memory', "limit the memory of a host's engine, daemon and containers together")
    .argument('<host>')
    .argument('<mib>', 'limit in MiB', parseCount)
    .action(async (host: string, mib: number, { name }) =>
      (await Lab.attach(name)).host(host).limitMemory(mib),
    )
  command('slow-disk', "delay every durable write of a host's running daemon")
    .argument('<host>')
    .argument('<ms>', 'delay in milliseconds (0 removes it)', parseCount)
    .action(async (host: string, ms: number, { name }) =>
      (await Lab.attach(name)).host(host).slowDisk(ms),
    )
  command('reboot', 'restart a virtual machine through systemd')
    .argument('<host>')
    .action(async (host: string, { name }) => (await machineOf(name, host)).reboot())
  command('copy', 'copy a local file to a virtual machine')
    .argument('<host>')
    .argument('<file>')
    .argument('[path]', "destination (default: the file's name, in /root)")
    .action(async (host: string, file: string, path: string | undefined, { name }) =>
      (await machineOf(name, host)).copy(file, path ?? basename(file)),
    )
  command('partition', 'drop all traffic between two hosts, or between one and all others')
    .argument('<a>')
    .argument('[b]')
    .action(async (a: string, b: string | undefined, { name }) =>
      (await Lab.attach(name)).partition(a, b),
    )
  command('heal', 'remove all network partitions').action(async ({ name }) =>
    (await Lab.attach(name)).heal(),
  )
  command('images', 'load the test images into every host').action(async ({ name }) =>
    (await Lab.attach(name)).loadImages(print),
  )
  return root
}

async function machineOf(lab: string, name: string): Promise<Machine> {
  const member = (await Lab.attach(lab)).member(name)
  if (member instanceof Machine) return member
  throw new LabError(`host ${name} is not a virtual machine; create the lab with --vm`)
}

function parseCount(text: string): number {
  if (!/^\d+$/.test(text)) throw new InvalidArgumentError('must be an integer')
  return Number(text)
}

/**
 * Runs a command attached to this terminal.
 * @returns its exit code, or 128 plus the signal number
 */
function execute(host: Host | Machine, argv: readonly string[]): Promise<number> {
  const [file, ...args] = host.command(argv)
  return new Promise((resolve, reject) => {
    const child = spawn(file as string, args, { stdio: 'inherit', env: host.env() })
    child.on('error', reject)
    child.on('exit', (code, signal) => {
      resolve(code ?? 128 + (signal === null ? 0 : constants.signals[signal]))
    })
  })
}

function table(status: LabStatus): string {
  const rows = status.hosts.map(h => [
    h.name,
    h.address,
    h.power,
    [h.engine, h.engineVersion].join(' ').trim(),
    String(h.processes),
    `${Math.round(h.residentBytes / 2 ** 20)} MiB`,
  ])
  const lines = [['HOST', 'ADDRESS', 'POWER', 'ENGINE', 'PROCESSES', 'RESIDENT'], ...rows].map(
    row =>
      row
        .map(cell => cell.padEnd(17))
        .join('')
        .trimEnd(),
  )
  const cuts = status.partitions.map(
    ({ a, b, oneWay }) => `partition: ${a} ${oneWay ? '->' : '|'} ${b ?? 'all others'}`,
  )
  return [`lab ${status.name} in ${status.dir}`, ...lines, ...cuts].join('\n')
}

try {
  await program().parseAsync()
} catch (error) {
  process.stderr.write(`lab: ${messageOf(error)}\n`)
  process.exitCode = 1
}
