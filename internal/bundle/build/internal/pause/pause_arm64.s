// SPDX-License-Identifier: Apache-2.0

#include "textflag.h"
#include "pause.h"

#define SYS_write 64
#define SYS_rt_sigprocmask 135
#define SYS_rt_sigtimedwait 137
#define SYS_wait4 260
#define SYS_exit_group 94

// The kernel enters with argc and argv on the stack. The bytes below them serve as a buffer.
TEXT ·pause(SB), NOSPLIT|NOFRAME, $0-0
	MOVD  RSP, R9
	SUB   $32, R9, R10
	MOVD  (R9), R0
	CMP   $2, R0
	BLT   block
	MOVD  16(R9), R0
	MOVBU (R0), R1
	CMP   $'-', R1
	BNE   block
	MOVHU 1(R0), R11
	CMP   $'v', R11
	BEQ   print
	CMP   $'l', R11
	BNE   block

print:
	MOVD  $VERSION_0, R0
	MOVD  R0, (R10)
	MOVD  $VERSION_1, R0
	MOVD  R0, 8(R10)
	MOVD  $VERSION_2, R0
	MOVD  R0, 16(R10)
	MOVD  $1, R0
	MOVD  R10, R1
	MOVD  $VERSION_BYTES, R2
	MOVD  $SYS_write, R8
	SVC
	CMP   $'l', R11
	BEQ   block

exit:
	MOVD $0, R0
	MOVD $SYS_exit_group, R8
	SVC

block:
	MOVD $SIGNALS, R0
	MOVD R0, (R10)
	MOVD $SIG_BLOCK, R0
	MOVD R10, R1
	MOVD $0, R2
	MOVD $8, R3
	MOVD $SYS_rt_sigprocmask, R8
	SVC

collect: // several children may have ended on one SIGCHLD
	MOVD $-1, R0
	MOVD $0, R1
	MOVD $WNOHANG, R2
	MOVD $0, R3
	MOVD $SYS_wait4, R8
	SVC
	CMP  $0, R0
	BGT  collect

	MOVD R10, R0
	MOVD $0, R1
	MOVD $0, R2
	MOVD $8, R3
	MOVD $SYS_rt_sigtimedwait, R8
	SVC
	CMP  $SIGINT, R0
	BEQ  exit
	CMP  $SIGTERM, R0
	BEQ  exit
	B    collect
