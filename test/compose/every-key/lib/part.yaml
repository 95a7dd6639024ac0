services:
  part:
    image: part:${TAG:-1}
    domainname: parts.example.com
    volumes: [./files:/files]
  part1: { image: other }
