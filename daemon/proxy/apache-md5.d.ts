declare module 'apache-md5' {
  /** @param password one character for each byte */
  function apacheMd5(password: string, hash: string): string
  export = apacheMd5
}
