import { execFile } from 'node:child_process'
import { toolEnv } from '../../agent/tools/commands.ts'
import type { RunProgram } from './finding.ts'

const PROGRAM_LIMIT_MS = 20_000

/** Runs a command on this host. */
export const runProgram: RunProgram = ([program = '', ...args]) =>
  new Promise(resolve => {
    execFile(
      program,
      args,
      { timeout: PROGRAM_LIMIT_MS, env: toolEnv() },
      (error, stdout, stderr) => {
        const code = error === null ? 0 : typeof error.code === 'number' ? error.code : 127
        resolve({ code, output: stdout + stderr })
      },
    )
  })
