// Goal: the costly IPv6 table is read only if the container has IPv6 sockets.
// Method: read the listeners of a process from files that are given as strings.
import t from 'tap'
import { readListeners } from '../../../agent/executor/listeners.ts'

function read(tcp6Count: number) {
  const paths: string[] = []
  const contents: Readonly<Record<string, string>> = {
    '/proc/7/net/tcp': '   0: 00000000:0050 00000000:0000 0A \n',
    '/proc/7/net/tcp6': `   0: ${'0'.repeat(32)}:01BB ${'0'.repeat(32)}:0000 0A \n`,
    '/proc/7/net/sockstat6': `TCP6: inuse ${tcp6Count}\nUDP6: inuse 0\n`,
  }
  const readFile = (path: string): string | undefined => {
    paths.push(path)
    return contents[path]
  }
  const listeners = readListeners({ read: readFile, link: () => undefined }, 7)
  return [listeners?.ports, paths.includes('/proc/7/net/tcp6')]
}

t.test('skips the IPv6 table if it is empty', async t => {
  t.strictSame(read(0), [[80], false])
  t.strictSame(read(1), [[80, 443], true])
})
