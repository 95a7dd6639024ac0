// `skein doctor`: checks this host without changing it, whether or not the daemon is running.
import { existsSync } from 'node:fs'
import { withPort } from '../runtime/address.ts'
import { systemFs } from '../runtime/fs.ts'
import { configFile, resolveConfig } from './config.ts'
import { type CheckedHost, checkHost } from './doctor/checks.ts'
import { doctorCommand } from './doctor/command.ts'
import { findingLines, findingsJson } from './doctor/finding.ts'
import { checkGit } from './doctor/git.ts'
import { runProgram } from './doctor/run-program.ts'
import { socketPath } from './api/local/control-socket.ts'
import { exitWithError } from './process/exit.ts'

const MANAGER_PORT = 2377

interface HostDoctorFlags {
  readonly config: string
  readonly manager?: readonly string[]
  readonly format?: 'table' | 'json'
}

async function main(): Promise<void> {
  const flags = doctorCommand().exitOverride().parse().opts<HostDoctorFlags>()
  const config = resolveConfig({}, process.env, await configFile(systemFs, flags.config))
  const host: CheckedHost = {
    config,
    run: runProgram,
    isRoot: process.getuid?.() === 0,
    isDaemonRunning: existsSync(socketPath(config.runDir)),
    managers: (flags.manager ?? []).map(address => withPort(address, MANAGER_PORT)),
  }
  const findings = (await Promise.all([checkHost(host), checkGit(host)])).flat()
  process.stdout.write(flags.format === 'json' ? findingsJson(findings) : findingLines(findings))
  process.exitCode = findings.some(({ verdict }) => verdict === 'fault') ? 1 : 0
}

main().catch(exitWithError)
