// SPDX-License-Identifier: Apache-2.0

#define SIG_BLOCK 0
#define WNOHANG 1
#define SIGINT 2
#define SIGTERM 15
#define SIGCHLD 17
#define SIGNALS ((1<<(SIGINT-1)) | (1<<(SIGTERM-1)) | (1<<(SIGCHLD-1)))

// The output of -v as little-endian words, since the program has no data segment.
#define VERSION_0 0x2e33206573756170 // "pause 3."
#define VERSION_1 0x7473756d28203031 // "10 (must"
#define VERSION_2 0xa297265 // "er)\n"
#define VERSION_BYTES 20
