# The only code on the command line, which cmd.exe limits to 8191 characters. The input is lines: the milliseconds of
# silence after which the agent counts as gone, a script, its request as JSON, and then data for the script. All but the
# first are base64, so that no code page can change them. An empty line is a heartbeat. The answer is one line of base64.
#
# Input is read only through $input. The console streams of the .NET Framework wait on the handle before they read an
# empty pipe, and never wake on the overlapped pipes of Windows' sshd. That sshd also leaves a command running when its
# connection ends. So the script has a runspace of its own, and this one ends the process with the input or the heartbeat.
begin {
    $ErrorActionPreference = 'Stop'
    $ProgressPreference = 'SilentlyContinue'
    $watchdog = [Threading.CancellationTokenSource]::new(120000)
    $kill = [Delegate]::CreateDelegate([Action], [Diagnostics.Process]::GetCurrentProcess(), 'Kill')
    $null = $watchdog.Token.Register([Action]$kill)
    $silenceMs = 0
    # What does not fit is dropped, as by a serial port that nobody reads.
    $inbox = [Collections.Concurrent.BlockingCollection[byte[]]]::new(1024)
    $worker = [powershell]::Create().AddScript({
        param($inbox)
        $ErrorActionPreference = 'Stop'
        $ProgressPreference = 'SilentlyContinue'
        $WarningPreference = 'SilentlyContinue'
        $utf8 = [Text.Encoding]::UTF8
        try {
            $code = $utf8.GetString($inbox.Take())
            $request = ConvertFrom-Json -InputObject $utf8.GetString($inbox.Take())
            $answer = @{ result = & ([scriptblock]::Create($code)) }
        } catch {
            $answer = @{ error = [string]$_.Exception.Message; errorId = [string]$_.FullyQualifiedErrorId }
        }
        try {
            $text = ConvertTo-Json -InputObject $answer -Depth 4 -Compress
            [Console]::Out.WriteLine('shoal:' + [Convert]::ToBase64String($utf8.GetBytes($text)))
        } finally { [Environment]::Exit(0) }
    }).AddArgument($inbox)
    $null = $worker.BeginInvoke()
}
process {
    foreach ($line in $input) {
        if (-not $silenceMs) { $silenceMs = [int]$line }
        elseif ($line) { $null = $inbox.TryAdd([Convert]::FromBase64String($line)) }
        $watchdog.CancelAfter($silenceMs)
    }
}
end { [Environment]::Exit(1) }
