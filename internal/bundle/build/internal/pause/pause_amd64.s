// SPDX-License-Identifier: Apache-2.0

#include "textflag.h"
#include "pause.h"

#define SYS_write 1
#define SYS_rt_sigprocmask 14
#define SYS_rt_sigtimedwait 128
#define SYS_wait4 61
#define SYS_exit_group 231

// The kernel enters with argc and argv on the stack. The bytes below them serve as a buffer.
TEXT ·pause(SB), NOSPLIT|NOFRAME, $0-0
	MOVQ SP, BX
	CMPQ (BX), $2
	JLT  block
	MOVQ 16(BX), AX
	CMPB (AX), $'-'
	JNE  block
	MOVWLZX 1(AX), R12
	CMPL R12, $'v'
	JEQ  print
	CMPL R12, $'l'
	JNE  block

print:
	LEAQ -32(BX), SI
	MOVQ $VERSION_0, AX
	MOVQ AX, (SI)
	MOVQ $VERSION_1, AX
	MOVQ AX, 8(SI)
	MOVL $VERSION_2, 16(SI)
	MOVL $1, DI
	MOVL $VERSION_BYTES, DX
	MOVL $SYS_write, AX
	SYSCALL
	CMPL R12, $'l'
	JEQ  block

exit:
	MOVL $0, DI
	MOVL $SYS_exit_group, AX
	SYSCALL

block:
	SUBQ $32, BX
	MOVQ $SIGNALS, (BX)
	MOVL $SIG_BLOCK, DI
	MOVQ BX, SI
	MOVL $0, DX
	MOVL $8, R10
	MOVL $SYS_rt_sigprocmask, AX
	SYSCALL

collect: // several children may have ended on one SIGCHLD
	MOVQ $-1, DI
	MOVL $0, SI
	MOVL $WNOHANG, DX
	MOVL $0, R10
	MOVL $SYS_wait4, AX
	SYSCALL
	CMPQ AX, $0
	JGT  collect

	MOVQ BX, DI
	MOVL $0, SI
	MOVL $0, DX
	MOVL $8, R10
	MOVL $SYS_rt_sigtimedwait, AX
	SYSCALL
	CMPQ AX, $SIGINT
	JEQ  exit
	CMPQ AX, $SIGTERM
	JEQ  exit
	JMP  collect
