// Goal: kernel settings are read without spawning a process, in the output format of `sysctl`.
// Method: read from the local kernel, and record the commands that are run.
import t from 'tap'
import { withSysctls } from '../../../agent/tools/sysctl.ts'
import { systemKernelFiles } from '../../../runtime/kernel-files.ts'

t.test('reads settings without a process and omits missing keys', async t => {
  const commands = { run: () => Promise.reject(new Error('no process is needed')) }
  const argv = ['sysctl', '-e', 'kernel.ostype', 'kernel.none']
  t.same(await withSysctls(commands, systemKernelFiles).run(argv, undefined, 1), {
    code: 0,
    stdout: 'kernel.ostype = Linux\n',
    stderr: '',
  })
})

t.test('writes settings by running sysctl', async t => {
  const asked: string[] = []
  const commands = {
    run: async (argv: readonly string[]) => {
      asked.push(argv.join(' '))
      return { code: 0, stdout: '', stderr: '' }
    },
  }
  await withSysctls(commands, systemKernelFiles).run(['sysctl', '-q', '-w', 'a=1'], undefined, 1)
  t.same(asked, ['sysctl -q -w a=1'])
})
