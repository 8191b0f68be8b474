# Joins the named pipe of a VM's COM port to the session's data and to standard output. It exits without an answer,
# which would end up in the guest's log. Byte 1 tells the agent that it may start the VM, which is when the pipe appears.
try {
    $out = [Console]::OpenStandardOutput()
    $pipe = [IO.Pipes.NamedPipeClientStream]::new('.', $request.name, [IO.Pipes.PipeDirection]::InOut, [IO.Pipes.PipeOptions]::Asynchronous)
    $out.WriteByte(1)
    $out.Flush()
    $pipe.Connect(120000)
    $copy = $pipe.CopyToAsync($out)
    $bytes = $null
    while (-not $copy.IsCompleted) {
        if ($inbox.TryTake([ref]$bytes, 250)) { $pipe.Write($bytes, 0, $bytes.Length) }
    }
} finally { [Environment]::Exit(0) }
