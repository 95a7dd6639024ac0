// The copier, which runs one pass of a local copy and exits. The agent starts it
// (agent/volumes/local-copy/copier.ts).
import { json } from 'node:stream/consumers'
import type { CopierJob, CopierMessage } from '../agent/volumes/local-copy/copier.ts'
import { hasCode, messageOf } from '../runtime/errors.ts'
import { MISSING_PROGRAM } from '../runtime/shell-script.ts'
import { runPass } from './copier/pass.ts'

const send = (message: CopierMessage): void =>
  void process.stdout.write(`${JSON.stringify(message)}\n`)

json(process.stdin)
  .then(job => runPass(job as CopierJob, copiedBytes => send({ copiedBytes })))
  .then(send, (error: unknown) => {
    process.stderr.write(`${messageOf(error)}\n`)
    process.exitCode = hasCode(error, 'FailedPrecondition') ? MISSING_PROGRAM : 1
  })
