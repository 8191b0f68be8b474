# Test cmdlets with the names, types and accepted values of Microsoft's reference for Windows Server 2016. Each has one
# of the published parameter sets, so PowerShell itself refuses any other call. cmdlets.ts does the work.
enum VMState { Running = 2; Off = 3; Saved = 6; Paused = 9 }
enum ControllerType { IDE; SCSI }
enum OnOffState { On; Off }
enum StartAction { Nothing; StartIfRunning; Start }
enum StopAction { TurnOff; Save; ShutDown }

class Managed { [guid]$Id; [string]$Name }
class VirtualMachine : Managed { [VMState]$State; [int]$Generation; [long]$MemoryAssigned; [bool]$AutomaticCheckpointsEnabled }
class VMSwitch : Managed {}
class VMSnapshot : Managed {}
class VMNetworkAdapter : Managed { [string]$MacAddress }
class HardDiskDrive : Managed { [string]$Path }
class DvdDrive : Managed { [string]$Path }

$null = New-PSDrive -Name C -PSProvider FileSystem -Root (Join-Path $env:TEST_HOST_FOLDER 'drive-c') -Scope Global

function Send-Call($cmdlet, [type]$type = [hashtable]) {
    $invocation = $cmdlet.MyInvocation
    $call = @{ name = $invocation.MyCommand.Name; args = @{} }
    foreach ($pair in $invocation.BoundParameters.GetEnumerator()) {
        $value = @($pair.Value)[0]
        $call.args[$pair.Key] = if ($value -is [Managed]) { "$($value.Id)" } elseif ($value -is [switch]) { [bool]$value } else { $value }
    }
    $stream = [Net.Sockets.TcpClient]::new('127.0.0.1', $env:TEST_HOST_PORT).GetStream()
    $stream.Write([Text.Encoding]::UTF8.GetBytes((ConvertTo-Json $call -Compress -EnumsAsStrings) + "`n"))
    $answer = ConvertFrom-Json ([IO.StreamReader]::new($stream).ReadToEnd()) -AsHashtable
    if ($answer.error) {
        $record = [Management.Automation.ErrorRecord]::new([Exception]$answer.error, $answer.errorId, 'NotSpecified', $null)
        $cmdlet.ThrowTerminatingError($record)
    }
    foreach ($item in $answer.items) { [hashtable]$item -as $type }
}

function Get-VMHost { [CmdletBinding()] param() Send-Call $PSCmdlet }
function Get-CimInstance { param([Parameter(Mandatory)][string]$ClassName) Send-Call $PSCmdlet }
function Get-Volume { [CmdletBinding()] param([string]$FilePath) Send-Call $PSCmdlet }
function Get-VMSwitch { [CmdletBinding()] param() Send-Call $PSCmdlet ([VMSwitch]) }
function Get-VM { [CmdletBinding()] param() Send-Call $PSCmdlet ([VirtualMachine]) }
function New-VM {
    [CmdletBinding()]
    param([string]$Name, [long]$MemoryStartupBytes, [ValidateRange(1, 2)][int16]$Generation, [switch]$NoVHD, [string]$Path)
    Send-Call $PSCmdlet ([VirtualMachine])
}
function Set-VM {
    param(
        [Parameter(Mandatory)][VirtualMachine[]]$VM, [long]$ProcessorCount, [switch]$StaticMemory, [string]$Notes,
        [StartAction]$AutomaticStartAction, [StopAction]$AutomaticStopAction, [bool]$AutomaticCheckpointsEnabled
    )
    Send-Call $PSCmdlet
}
function Set-VMComPort {
    param([Parameter(Mandatory)][VirtualMachine[]]$VM, [Parameter(Mandatory)][int]$Number, [string]$Path)
    Send-Call $PSCmdlet
}
function Set-VMFirmware {
    param([Parameter(Mandatory)][VirtualMachine[]]$VM, [OnOffState]$EnableSecureBoot, [Managed]$FirstBootDevice)
    Send-Call $PSCmdlet
}
function Remove-VM { param([Parameter(Mandatory)][VirtualMachine[]]$VM, [switch]$Force) Send-Call $PSCmdlet }
function Start-VM { param([Parameter(Mandatory)][VirtualMachine[]]$VM) Send-Call $PSCmdlet }
function Stop-VM { param([Parameter(Mandatory)][VirtualMachine[]]$VM, [switch]$TurnOff, [switch]$Force) Send-Call $PSCmdlet }
function Suspend-VM { param([Parameter(Mandatory)][VirtualMachine[]]$VM) Send-Call $PSCmdlet }
function Resume-VM { param([Parameter(Mandatory)][VirtualMachine[]]$VM) Send-Call $PSCmdlet }
function Remove-VMSavedState { param([Parameter(Mandatory)][VirtualMachine[]]$VM) Send-Call $PSCmdlet }

function Get-VMHardDiskDrive { param([Parameter(Mandatory)][VirtualMachine[]]$VM) Send-Call $PSCmdlet ([HardDiskDrive]) }
function Add-VMHardDiskDrive {
    param(
        [Parameter(Mandatory)][VirtualMachine[]]$VM, [ControllerType]$ControllerType, [int]$ControllerNumber,
        [int]$ControllerLocation, [string]$Path, [switch]$Passthru
    )
    Send-Call $PSCmdlet ([HardDiskDrive])
}
function Get-VMDvdDrive { param([Parameter(Mandatory)][VirtualMachine[]]$VM) Send-Call $PSCmdlet ([DvdDrive]) }
function Add-VMDvdDrive { param([Parameter(Mandatory)][VirtualMachine[]]$VM, [string]$Path) Send-Call $PSCmdlet }
function Set-VMDvdDrive { param([Parameter(Mandatory)][DvdDrive[]]$VMDvdDrive, [string]$Path) Send-Call $PSCmdlet }

function Get-VMNetworkAdapter { param([Parameter(Mandatory)][VirtualMachine[]]$VM) Send-Call $PSCmdlet ([VMNetworkAdapter]) }
function Add-VMNetworkAdapter {
    param([Parameter(Mandatory)][VirtualMachine[]]$VM, [string]$Name, [string]$StaticMacAddress, [switch]$Passthru)
    Send-Call $PSCmdlet ([VMNetworkAdapter])
}
function Connect-VMNetworkAdapter {
    param([Parameter(Mandatory)][VMNetworkAdapter[]]$VMNetworkAdapter, [Parameter(Mandatory)][VMSwitch]$VMSwitch)
    Send-Call $PSCmdlet
}
function Remove-VMNetworkAdapter { param([Parameter(Mandatory)][VMNetworkAdapter[]]$VMNetworkAdapter) Send-Call $PSCmdlet }

function Checkpoint-VM { param([Parameter(Mandatory)][VirtualMachine[]]$VM, [string]$SnapshotName) Send-Call $PSCmdlet }
function Get-VMSnapshot { param([Parameter(Mandatory)][VirtualMachine[]]$VM) Send-Call $PSCmdlet ([VMSnapshot]) }
function Remove-VMSnapshot { param([Parameter(Mandatory)][VMSnapshot[]]$VMSnapshot) Send-Call $PSCmdlet }

Export-ModuleMember -Function *-VM*, Get-CimInstance, Get-Volume
