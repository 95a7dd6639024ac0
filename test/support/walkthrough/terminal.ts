// A reader's terminal on a lab host. The working directory and exported variables last from one
// command to the next.
import { shellQuote } from '../../../runtime/text.ts'
import type { RunResult } from '../../lab/run.ts'

/** Runs a shell script on a machine. Must not throw if the script fails. */
export type ScriptRunner = (script: string) => Promise<RunResult>

export class Terminal {
  readonly #run: ScriptRunner
  /** Shell commands that restore the state after the previous command. */
  #state: string

  /** @param setup shell commands that prepare the first command, such as `cd` and `export` */
  constructor(run: ScriptRunner, setup = '') {
    this.#run = run
    this.#state = `export NO_COLOR=1\n${setup}`
  }

  /** Runs a command. Its standard error is part of the output, as on a screen. */
  async type(command: string): Promise<{ readonly code: number; readonly output: string }> {
    const { code, stdout, stderr } = await this.#run(`${this.#state}
      { ${command}
      } 2>&1
      code=$?
      { export -p; printf 'cd %q\\n' "$PWD"; } >&2
      exit $code`)
    if (!/^cd \//m.test(stderr)) return { code: code || 1, output: stdout + stderr }
    this.#state = stderr
    return { code, output: onScreen(stdout) }
  }

  /** @throws if the file cannot be written */
  async save(path: string, content: string): Promise<void> {
    const { code, output } = await this.type(
      `printf %s ${shellQuote(content)} > ${shellQuote(path)}`,
    )
    if (code !== 0) throw new Error(`failed to save ${path}: ${output}`)
  }
}

/** Keeps only the last version of each line that a progress display overwrites. */
function onScreen(output: string): string {
  return output.replace(/\r+\n/g, '\n').replace(/[^\r\n]*\r/g, '')
}
