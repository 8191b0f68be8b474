# Joins the named pipe of a VM's COM port to standard input and output. The first line of input names the pipe.
# Byte 1 tells the agent that it may start the VM, which is when the pipe appears.
$ErrorActionPreference = 'Stop'
$in = [Console]::OpenStandardInput()
$out = [Console]::OpenStandardOutput()
$name = ''
while (($byte = $in.ReadByte()) -gt 10) { $name += [char]$byte }
$pipe = [IO.Pipes.NamedPipeClientStream]::new('.', $name, [IO.Pipes.PipeDirection]::InOut, [IO.Pipes.PipeOptions]::Asynchronous)
$out.WriteByte(1)
$out.Flush()
$pipe.Connect(120000)
$null = [Threading.Tasks.Task]::WaitAny([Threading.Tasks.Task[]]($pipe.CopyToAsync($out), $in.CopyToAsync($pipe)))
[Environment]::Exit(0)
